#include "tests/sim/system/sockets.h"

#include <deque>
#include <list>

#include "common/base/ascii.h"
#include "common/base/check.h"
#include "common/net/address.h"

namespace gatehouse::system_sim {
namespace {

constexpr std::string_view kSubnet = "127.0.1.";
constexpr std::string_view kNamePrefix = "host-";

// 0 if `text` has another form.
HostId number_after(std::string_view prefix, std::string_view text) {
  if (!text.starts_with(prefix)) return 0;
  return ascii::parse_integer<HostId>(text.substr(prefix.size())).value_or(0);
}

}  // namespace

std::string ip_of(HostId host) { return std::string(kSubnet) + std::to_string(host); }

std::string url_of(HostId host, uint16_t port) {
  return "http://" + ip_of(host) + ":" + std::to_string(port);
}

class Sockets::Stream final : public env::ByteStream {
 public:
  Stream(Sockets& sockets, env::Executor& executor, HostId local, HostId remote)
      : sockets_(sockets),
        executor_(executor),
        local_(local),
        remote_(remote),
        timer_(executor, [this] { deliver(); }) {
    sockets_.streams_.push_back(this);
  }
  ~Stream() override {
    std::erase(sockets_.streams_, this);
    finish_writing();
    if (other_ != nullptr) other_->other_ = nullptr;
  }

  void stall(uint64_t ms) { busy_us_ = std::max(busy_us_, (executor_.now_ms() + ms) * 1000); }
  // `address` is the one that was dialed.
  void connect(Stream& server, HostId address, uint16_t port) {
    other_ = &server;
    server.other_ = this;
    connection_ = server.connection_ = ++sockets_.connections_;
    peer_.address = ip_of(address) + ":" + std::to_string(port);
    // A proxy tells its clients apart by their ports.
    server.peer_.address = ip_of(local_) + ":" + std::to_string(1 + connection_ % UINT16_MAX);
  }
  bool joins(HostId local, HostId remote) const { return local_ == local && remote_ == remote; }
  void reset_if_on(HostId host) {
    if (local_ != host && remote_ != host) return;
    other_ = nullptr;
    receive(Kind::kReset, {});
  }
  void reset_both_ends() {
    if (other_ != nullptr) other_->reset_if_on(local_);
    reset_if_on(local_);
  }
  void schedule() {
    if (incoming_.empty() || sink_ == nullptr || timer_.armed()) return;
    const uint64_t now = executor_.now_ms();
    timer_.arm(std::max(incoming_.front().due_ms, now) - now);
  }

  void start(Sink& sink) override {
    sink_ = &sink;
    schedule();
  }
  void write(std::string_view bytes) override {
    if (other_ == nullptr) return receive(Kind::kReset, {});
    if (sockets_.tap_) sockets_.tap_({local_, remote_, connection_}, bytes);
    const size_t most = sockets_.bytes_per_ms(local_, remote_) == 0 ? bytes.size() : kSegmentBytes;
    for (size_t at = 0; at < bytes.size(); at += most) {
      other_->receive(Kind::kBytes, bytes.substr(at, most));
    }
  }
  size_t unsent() const override { return 0; }
  void pause_reading() override { paused_ = true; }
  void resume_reading() override {
    paused_ = false;
    schedule();
  }
  void finish_writing() override {
    if (other_ != nullptr && !std::exchange(finished_, true)) other_->receive(Kind::kEnd, {});
  }
  const env::PeerInfo& peer() const override { return peer_; }

 private:
  // On a limited link, a large write arrives in parts of this size.
  static constexpr size_t kSegmentBytes = size_t{16} << 10;

  enum class Kind : uint8_t { kBytes, kEnd, kReset };
  struct Segment {
    Kind kind;
    uint64_t due_ms;
    std::string bytes;
  };

  void receive(Kind kind, std::string_view bytes) {
    if (reset_) return;
    reset_ = kind == Kind::kReset;
    busy_us_ = std::max(busy_us_, executor_.now_ms() * 1000);
    if (const uint64_t rate = sockets_.bytes_per_ms(local_, remote_)) {
      busy_us_ += bytes.size() * 1000 / rate;
    }
    incoming_.push_back({kind, busy_us_ / 1000 + sockets_.delay_ms(), std::string(bytes)});
    schedule();
  }

  void deliver() {
    if (paused_ || sockets_.partitioned(local_, remote_)) return;
    Segment segment = std::move(incoming_.front());
    incoming_.pop_front();
    // One read returns everything that has arrived.
    while (!incoming_.empty() && incoming_.front().kind == Kind::kBytes &&
           incoming_.front().due_ms <= executor_.now_ms()) {
      segment.bytes += incoming_.front().bytes;
      incoming_.pop_front();
    }
    schedule();
    ++sockets_.delivered_;
    if (segment.kind == Kind::kBytes) return sink_->on_bytes(segment.bytes);
    if (segment.kind == Kind::kEnd) return sink_->on_end();
    sink_->on_broken(unavailable("connection reset by peer"));
  }

  Sockets& sockets_;
  env::Executor& executor_;
  const HostId local_;
  const HostId remote_;
  uint64_t connection_ = 0;
  env::PeerInfo peer_;
  Stream* other_ = nullptr;
  Sink* sink_ = nullptr;
  bool paused_ = false;
  bool finished_ = false;
  bool reset_ = false;
  uint64_t busy_us_ = 0;  // until then, the link carries earlier bytes to this end
  std::deque<Segment> incoming_;
  env::Timer timer_;
};

struct Sockets::OpenPort : Port, std::enable_shared_from_this<OpenPort> {
  explicit OpenPort(const Port& port) : Port(port), backlogs(workers.size()) {}

  void enqueue(size_t worker, std::unique_ptr<Stream> stream) {
    backlogs[worker].push_back(std::move(stream));
    acceptor->post([weak = weak_from_this(), worker] {
      if (weak.expired()) return;
      weak.lock()->workers[worker]->post([weak, worker] {
        const auto port = weak.lock();
        if (!port) return;
        port->accept(worker, std::move(port->backlogs[worker].front()));
        port->backlogs[worker].pop_front();
      });
    });
  }

  std::vector<std::list<std::unique_ptr<Stream>>> backlogs;  // by worker
};

class Sockets::Dial final : public net::Dial {
 public:
  Dial(Sockets& sockets, env::Executor& executor, HostId from, HostId address, uint16_t port,
       uint64_t timeout_ms, net::Dialer::Done done)
      : sockets_(sockets),
        executor_(executor),
        from_(from),
        address_(address),
        to_(owner(address), port),
        deadline_ms_(executor.now_ms() + timeout_ms),
        done_(std::move(done)),
        timer_(executor, [this] { attempt(); }) {
    timer_.arm(2 * sockets.delay_ms());
  }

 private:
  static constexpr uint64_t kSynRetryMs = 1000;

  HostId owner(HostId address) {
    if (sockets_.backends_.contains(address)) {
      std::vector<HostId>& backends = sockets_.backends_.at(address);
      std::rotate(backends.begin(), backends.begin() + 1, backends.end());
      return backends.front();
    }
    return sockets_.owners_.contains(address) ? sockets_.owners_.at(address) : address;
  }
  bool refused() const {
    return !sockets_.ports_.contains(to_) || sockets_.scheduler_.killed() ||
           sockets_.refused_.contains({from_, to_.first});
  }

  void attempt() {
    const uint64_t now = executor_.now_ms();
    if (now < deadline_ms_ && sockets_.partitioned(from_, to_.first)) {
      return timer_.arm(std::min(kSynRetryMs, deadline_ms_ - now));
    }
    net::Dialer::Done done = std::move(done_);
    const std::string context = "dial " + ip_of(to_.first) + ":" + std::to_string(to_.second);
    if (now >= deadline_ms_) return done(unavailable(context + ": i/o timeout"));
    if (refused()) return done(unavailable(context + ": connection refused"));

    const auto port = sockets_.ports_.find(to_);
    const size_t worker = sockets_.entropy_.below(port->second->workers.size());
    env::Executor& remote = *port->second->workers[worker];
    auto client = std::make_unique<Stream>(sockets_, executor_, from_, to_.first);
    auto server = std::make_unique<Stream>(sockets_, remote, to_.first, from_);
    client->connect(*server, address_, to_.second);
    port->second->enqueue(worker, std::move(server));
    done(std::unique_ptr<env::ByteStream>(std::move(client)));
  }

  Sockets& sockets_;
  env::Executor& executor_;
  const HostId from_;
  const HostId address_;
  std::pair<HostId, uint16_t> to_;  // the host that has that address
  const uint64_t deadline_ms_;
  net::Dialer::Done done_;
  env::Timer timer_;
};

void Sockets::listen(uint16_t port, const Port& listener) {
  if (scheduler_.killed()) return;
  const bool added =
      ports_.try_emplace({scheduler_.host(), port}, std::make_shared<OpenPort>(listener)).second;
  CHECK(added);
}

void Sockets::close(const void* owner) {
  std::erase_if(ports_, [owner](const auto& port) { return port.second->owner == owner; });
}

void Sockets::close_ports(HostId host) {
  std::erase_if(ports_, [host](const auto& port) { return port.first.first == host; });
}

std::unique_ptr<net::Dial> Sockets::dial(env::Executor& executor, const std::string& address,
                                         uint64_t timeout_ms, net::Dialer::Done done) {
  const Result<net::Address> parsed = net::parse_address(address);
  const HostId host = parsed.ok() ? number_after(kSubnet, parsed->host) : 0;  // nobody listens at 0
  return std::make_unique<Dial>(*this, executor, scheduler_.host(), host,
                                parsed.ok() ? parsed->port : 0, timeout_ms, std::move(done));
}

std::unique_ptr<net::Dial> Sockets::resolve(env::Executor& executor, const std::string& address,
                                            net::NameDialer::Resolved done) {
  const std::string name = net::parse_address(address)->host;
  return std::make_unique<Delay>(
      executor, 2 * delay_ms(), [this, name, done = std::move(done)]() mutable {
        const HostId host = number_after(kNamePrefix, name);
        if (owners_.contains(host)) return done(unavailable("lookup " + name + ": no answer"));
        const std::vector<HostId> hosts = name == kSharedName ? shared_name_ : std::vector{host};
        std::vector<std::string> ips(hosts.size());
        std::ranges::transform(hosts, ips.begin(), ip_of);
        done(std::move(ips));
      });
}

void Sockets::heal() {
  partitions_.clear();
  refused_.clear();
  owners_.clear();
  backends_.clear();
  for (Stream* stream : streams_) stream->schedule();
}

bool Sockets::connected(HostId local, HostId remote) const {
  return std::ranges::any_of(streams_,
                             [&](const Stream* each) { return each->joins(local, remote); });
}

uint64_t Sockets::bytes_per_ms(HostId a, HostId b) const {
  if (a == kClientHost || b == kClientHost) return 0;
  const auto limit = bytes_per_ms_.find(bytes_per_ms_.contains(a) ? a : b);
  return limit == bytes_per_ms_.end() ? 0 : limit->second;
}

Sockets::Stream* Sockets::any_stream(HostId local, HostId remote) {
  std::vector<Stream*> between = streams_;
  std::erase_if(between, [&](const Stream* each) { return !each->joins(local, remote); });
  return between.empty() ? nullptr : between[entropy_.below(between.size())];
}

void Sockets::reset_any_connection(HostId local, HostId remote) {
  if (Stream* const stream = any_stream(local, remote)) stream->reset_both_ends();
}

void Sockets::stall_any_connection(HostId from, HostId to, uint64_t ms) {
  if (Stream* const stream = any_stream(to, from)) stream->stall(ms);
}

void Sockets::reset_connections(HostId host) {
  for (Stream* stream : streams_) stream->reset_if_on(host);
}

}  // namespace gatehouse::system_sim
