#include "common/net/tcp_dialer.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "common/base/ascii.h"
#include "common/base/check.h"
#include "common/base/mutex.h"
#include "common/loop/connect.h"
#include "common/loop/resolver.h"
#include "common/loop/socket.h"
#include "common/net/address.h"
#include "common/net/proxy_settings.h"
#include "common/net/tls_stream.h"
#include "common/net/tunnel.h"
#include "common/tls/session.h"

namespace gatehouse::net {
namespace {

using StreamResult = Result<std::unique_ptr<env::ByteStream>>;
using MakeTls = std::function<Result<std::unique_ptr<tls::Engine>>(const std::string&)>;

constexpr uint64_t kDirectHeadStartMs = 700;
// The kernel would take megabytes of an upload, which no later request could overtake.
constexpr int kMaxKernelUnsentBytes = 64 * 1024;

// How this process has reached the addresses for which an HTTP proxy is configured. While a server
// restarts, the proxy must not stand in: it may know another server by that name.
class KnownWays {
 public:
  enum class Way : uint8_t { kUnknown, kTunneled, kDirect };

  static KnownWays& instance() {
    static auto* const ways = new KnownWays;  // threads may dial while the process exits
    return *ways;
  }
  Way of(const Address& address) {
    const MutexLock lock(mutex_);
    const auto found = ways_.find(address.to_string());
    return found == ways_.end() ? Way::kUnknown : found->second;
  }
  void note(const Address& address, Way way) {
    constexpr size_t kMaxAddresses = 10'000;
    const MutexLock lock(mutex_);
    if (ways_.size() == kMaxAddresses) ways_.clear();
    Way& known = ways_[address.to_string()];
    known = std::max(known, way);
  }

 private:
  Mutex mutex_;
  std::map<std::string, Way> ways_ GUARDED_BY(mutex_);
};

// What the ways to one server have in common.
struct DialTarget {
  std::string text;  // as given to dial()
  Address address;
  MakeTls make_tls;  // null: clear text
  std::string server_name;
  loop::SocketAddress source;
  uint64_t deadline_ms = 0;
  uint64_t min_handshake_ms = 0;
  bool may_recall = false;  // the last address of the name
  // That address is a last resort, for a server with a verified certificate for exactly this name.
  bool certificate_may_prove = false;
  ServerCheck check;
  uint32_t unacknowledged_ms = 0;
  std::optional<Result<std::string>> given_ip;  // see NameDialer::dial_at()
  std::string ip;  // the first that the name has resolved to here
};

std::string host_of(const Address& address) {
  return address.host.empty() ? "localhost" : address.host;
}

// Null if the address is reached in clear text.
Result<MakeTls> choose_tls(const TcpDialerOptions& options, const Address& address) {
  if (address.security == Address::Security::kClear ||
      (address.security == Address::Security::kUnstated && options.tls_by_scheme_only)) {
    return MakeTls();
  }
  std::shared_ptr<const tls::Context> context = options.tls;
  if (options.reloading_tls != nullptr) {
    Result<std::shared_ptr<const tls::Context>> fresh = options.reloading_tls->fresh();
    if (!fresh.ok()) return fresh.status();
    context = *std::move(fresh);
  }
  if (context != nullptr) {
    return MakeTls([context](const std::string& name) -> Result<std::unique_ptr<tls::Engine>> {
      Result<std::unique_ptr<tls::Session>> session = tls::Session::create(context, name);
      if (!session.ok()) return session.status();
      return std::unique_ptr<tls::Engine>(*std::move(session));
    });
  }
  if (!options.make_tls && address.tls()) {
    return unavailable("the address requires TLS, which is not configured");
  }
  return options.make_tls;
}

// One way to the server, directly or through a proxy: lookup, connection, tunnel and handshake.
// `on_over` must not destroy it, and may run inside start().
class DialPath {
 public:
  DialPath(loop::EventLoop& loop, DialTarget& target, std::function<void()> on_over)
      : loop_(loop), target_(target), on_over_(std::move(on_over)) {}

  void start(std::optional<HttpProxy> proxy = std::nullopt) {
    proxy_ = std::move(proxy);
    const Address& hop = proxy_ ? proxy_->address : target_.address;
    if (hop.kind == Address::Kind::kUnix) {
      const Result<loop::SocketAddress> path = loop::SocketAddress::unix_path(hop.path);
      return path.ok() ? connect({*path}) : finish(path.status());
    }
    std::string host = host_of(hop);
    if (!proxy_ && target_.given_ip) {
      if (!target_.given_ip->ok()) return finish(target_.given_ip->status());
      host = **target_.given_ip;
      if (host.empty()) return;
    }
    if (Result<loop::SocketAddress> ip = loop::SocketAddress::ip(host, hop.port); ip.ok()) {
      return connect({*ip});
    }
    // An HTTP proxy gets its password before any check could run.
    if (proxy_ || !(target_.may_recall || target_.certificate_may_prove)) {
      attempt_ = loop::resolve(loop_, host, hop.port,
                               [this](Resolved found) { on_resolved(std::move(found)); });
      return;
    }
    // A slow answer may have a new address, so it gets half of the time before the last resort.
    const uint64_t min_wait_ms = target_.certificate_may_prove ? left_ms() / 2 : 0;
    attempt_ = loop::resolve_or_recall(
        loop_, host, hop.port,
        [this](Resolved found, bool remembered) {
          remembered_ = remembered;
          on_resolved(std::move(found));
        },
        min_wait_ms);
  }

  void finish(const Status& status) {
    outcome_ = status;
    on_over_();
  }

  bool remembered() const { return remembered_; }
  bool certifies_name() const { return engine_ != nullptr && check_certified_name().ok(); }
  bool connected() const { return stream_ != nullptr; }
  bool succeeded() const { return outcome_ && outcome_->ok(); }
  bool failed() const { return outcome_ && !outcome_->ok(); }
  std::string error() const { return outcome_ ? outcome_->message() : "i/o timeout"; }
  std::unique_ptr<env::ByteStream> take_stream() {
    if (check_ != nullptr) stream_->resume_reading();
    return std::move(stream_);
  }

 private:
  using Resolved = Result<std::vector<loop::SocketAddress>>;

  uint64_t left_ms() const {
    const uint64_t now = loop_.now_ms();
    return target_.deadline_ms > now ? target_.deadline_ms - now : 0;
  }

  void on_resolved(Resolved addresses) {
    if (!addresses.ok()) return finish(addresses.status());
    connect(*std::move(addresses));
  }

  void connect(std::vector<loop::SocketAddress> addresses) {
    if (!proxy_ && !remembered_) target_.ip = addresses.front().host();
    attempt_ = loop::connect(
        loop_, std::move(addresses), left_ms(),
        [this](Result<UniqueFd> fd) {
          if (!fd.ok()) return finish(fd.status());
          on_connected(*std::move(fd));
        },
        target_.source);
  }

  void on_connected(UniqueFd fd) {
    if (const uint32_t limit_ms = target_.unacknowledged_ms; limit_ms != 0) {
      // A Unix socket has no such option, and needs none.
      ::setsockopt(fd.get(), IPPROTO_TCP, TCP_USER_TIMEOUT, &limit_ms, sizeof limit_ms);
    }
    Result<std::unique_ptr<loop::Socket>> socket = loop::Socket::adopt(loop_, std::move(fd));
    if (!socket.ok()) return finish(socket.status());
    (*socket)->limit_kernel_unsent(kMaxKernelUnsentBytes);
    stream_ = *std::move(socket);
    if (!proxy_) return secure();
    // Without a certificate, nothing would show that the name means another server to the proxy.
    Address server = target_.address;
    if (!target_.make_tls && !target_.ip.empty()) server.host = target_.ip;
    stream_ = std::make_unique<Tunnel>(
        loop_, std::move(stream_), server, proxy_->authorization,
        [this](const Status& status) { status.ok() ? secure() : finish(status); });
  }

  void secure() {
    if (!target_.make_tls) return verify();
    Result<std::unique_ptr<tls::Engine>> session = target_.make_tls(target_.server_name);
    if (!session.ok()) return finish(session.status());
    target_.deadline_ms = std::max(target_.deadline_ms, loop_.now_ms() + target_.min_handshake_ms);
    engine_ = session->get();
    auto secured = std::make_unique<TlsStream>(loop_, std::move(stream_), *std::move(session));
    secured->handshake(left_ms(),
                       [this](const Status& status) { status.ok() ? verify() : finish(status); });
    stream_ = std::move(secured);
  }

  // A wildcard proves nothing, because several clusters may share its certificate.
  Status check_certified_name() const {
    const tls::PeerCertificate* const certificate = engine_->peer_certificate();
    const auto is_host = [this](const std::string& name) {
      return ascii::equals_ignoring_case(name, target_.address.host);
    };
    if (certificate != nullptr && certificate->verified &&
        std::ranges::any_of(certificate->dns_names, is_host))
      return {};
    return unavailable("the server has no verified certificate for exactly this name");
  }

  void verify() {
    if (remembered_ && target_.certificate_may_prove) return finish(check_certified_name());
    if (!remembered_ || !target_.check) return finish(Status());
    check_ = target_.check(target_.text, *stream_, [this](bool proven) {
      finish(proven ? Status() : unavailable("an unknown server has the name's last address"));
    });
  }

  loop::EventLoop& loop_;
  DialTarget& target_;
  const std::function<void()> on_over_;
  std::optional<HttpProxy> proxy_;
  std::unique_ptr<loop::Attempt> attempt_;
  std::unique_ptr<env::ByteStream> stream_;
  const tls::Engine* engine_ = nullptr;  // owned by stream_
  bool remembered_ = false;  // the address is from an earlier lookup
  std::unique_ptr<loop::Attempt> check_;
  std::optional<Status> outcome_;
};

class TcpDial final : public Dial {
 public:
  TcpDial(loop::EventLoop& loop, const TcpDialerOptions& options, const std::string& text,
          std::optional<Result<std::string>> ip, Dialer::Done done)
      : loop_(loop),
        context_("dial " + text),
        done_(std::move(done)),
        timer_(loop, [this] { advance(); }) {
    target_.given_ip = std::move(ip);
    target_.source = options.source;
    target_.deadline_ms = loop.now_ms() + options.timeout_ms;
    target_.min_handshake_ms = options.min_handshake_ms;
    direct_.emplace(loop, target_, [this] { timer_.arm(0); });
    if (const Status prepared = prepare(options, text); !prepared.ok()) {
      direct_->finish(prepared);
      return;
    }
    const Way known = proxy_ ? KnownWays::instance().of(target_.address) : Way::kDirect;
    may_tunnel_ = known != Way::kDirect;
    const uint64_t head_start_ms = known == Way::kTunneled ? 0 : kDirectHeadStartMs;
    timer_.arm(may_tunnel_ ? std::min(head_start_ms, options.timeout_ms / 2) : options.timeout_ms);
    direct_->start();
  }

  bool certifies_name() const override { return certifies_name_; }

 private:
  using Way = KnownWays::Way;

  Status prepare(const TcpDialerOptions& options, const std::string& text) {
    target_.text = text;
    target_.may_recall = options.identifies_server;
    target_.check = options.server_check;
    target_.unacknowledged_ms = options.unacknowledged_ms;
    Result<Address> address = parse_address(text);
    GATEHOUSE_RETURN_IF_ERROR(address.status());
    context_ = "dial " + address->to_string();
    Result<MakeTls> make_tls = choose_tls(options, *address);
    GATEHOUSE_RETURN_IF_ERROR(make_tls.status());
    target_.address = *std::move(address);
    target_.make_tls = *std::move(make_tls);
    target_.certificate_may_prove = target_.make_tls && !options.identifies_server;
    target_.server_name = options.server_name.empty() ? target_.address.host : options.server_name;
    if (options.proxy_variable != ProxyVariable::kNone) {
      const bool https = options.proxy_variable == ProxyVariable::kHttps || target_.make_tls;
      proxy_ = ProxySettings::from_environment().proxy_for(target_.address, https);
    }
    return Status();
  }

  // Runs from the timer: never inside dial(), nor in a callback of a stream that is handed over or
  // destroyed here.
  void advance() {
    if (direct_->succeeded()) {
      if (proxy_) KnownWays::instance().note(target_.address, Way::kDirect);
      certifies_name_ = direct_->certifies_name();
      return finish(direct_->take_stream());
    }
    if (tunneled_ && tunneled_->succeeded()) {
      // Only a direct attempt that gets no answer is not worth waiting for again.
      if (!direct_->failed() && !direct_->connected()) {
        KnownWays::instance().note(target_.address, Way::kTunneled);
      }
      certifies_name_ = tunneled_->certifies_name();
      return finish(tunneled_->take_stream());
    }
    // A peer's closed port is reported at once: a founder relies on being dialed again soon.
    if (direct_->failed() && direct_->remembered() && (direct_->connected() || !target_.check)) {
      target_.may_recall = false;
      target_.certificate_may_prove = false;
      direct_.emplace(loop_, target_, [this] { timer_.arm(0); }).start();
    }
    const bool has_proxy = may_tunnel_ && proxy_ && proxy_->ok() && !is_loopback(target_.ip);
    const bool all_failed = direct_->failed() && (!has_proxy || (tunneled_ && tunneled_->failed()));
    const uint64_t now = loop_.now_ms();
    if (all_failed || now >= target_.deadline_ms) return finish(failure());
    timer_.arm(target_.deadline_ms - now);
    if (has_proxy && !tunneled_) {
      tunneled_.emplace(loop_, target_, [this] { timer_.arm(0); }).start(**proxy_);
    }
  }

  Status failure() const {
    std::string text = context_ + ": " + direct_->error();
    if (proxy_ && !proxy_->ok()) text += "; " + proxy_->status().message();
    if (tunneled_) {
      text += "; through HTTP proxy " + (*proxy_)->address.to_string() + ": " + tunneled_->error();
    }
    return unavailable(text);
  }

  void finish(StreamResult result) {
    direct_.reset();
    tunneled_.reset();
    Dialer::Done done = std::move(done_);
    done(std::move(result));
  }

  loop::EventLoop& loop_;
  std::string context_;
  Dialer::Done done_;
  DialTarget target_;
  std::optional<Result<HttpProxy>> proxy_;
  bool may_tunnel_ = false;
  bool certifies_name_ = false;
  env::Timer timer_;
  std::optional<DialPath> direct_;
  std::optional<DialPath> tunneled_;
};

}  // namespace

TcpDialer::TcpDialer(loop::EventLoop& loop, TcpDialerOptions options)
    : loop_(loop), options_(std::move(options)) {
  CHECK_MSG(options_.tls == nullptr || options_.reloading_tls == nullptr,
            "two TLS contexts for one dialer");
}

std::unique_ptr<Dial> TcpDialer::dial(const std::string& address, Done done) {
  return std::make_unique<TcpDial>(loop_, options_, address, std::nullopt, std::move(done));
}

std::unique_ptr<Dial> TcpDialer::resolve(const std::string& address, Resolved done) {
  struct Lookup final : Dial {
    std::unique_ptr<loop::Attempt> attempt;
  };
  const Result<Address> parsed = parse_address(address);
  CHECK_MSG(parsed.ok() && parsed->kind == Address::Kind::kTcp, "an address without a host");
  auto lookup = std::make_unique<Lookup>();
  lookup->attempt = loop::resolve(
      loop_, host_of(*parsed), parsed->port,
      [done = std::move(done)](const Result<std::vector<loop::SocketAddress>>& found) mutable {
        if (!found.ok()) return done(found.status());
        std::vector<std::string> ips(found->size());
        std::ranges::transform(*found, ips.begin(), &loop::SocketAddress::host);
        done(std::move(ips));
      });
  return lookup;
}

std::unique_ptr<Dial> TcpDialer::dial_at(const std::string& address, const Result<std::string>& ip,
                                         Done done) {
  return std::make_unique<TcpDial>(loop_, options_, address, ip, std::move(done));
}

}  // namespace gatehouse::net
