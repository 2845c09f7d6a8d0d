#include "member/backup/s3/transport.h"

#include <algorithm>
#include <chrono>
#include <list>
#include <optional>
#include <random>

#include "common/loop/child_processes.h"
#include "common/loop/loop_threads.h"
#include "common/net/tcp_dialer.h"
#include "member/backup/clock.h"
#include "member/backup/waiter.h"

namespace gatehouse::backup {
namespace {

class PooledS3Transport final : public S3Transport {
 public:
  explicit PooledS3Transport(std::string ca_file) : ca_file_(std::move(ca_file)) {}

  ~PooledS3Transport() override {
    thread_.run_on(0, [this] {
      busy_.clear();
      idle_.clear();
      commands_.clear();
      children_.reset();
    });
    thread_.join();
  }

  Result<httpio::Response> send(const std::string& address, httpio::OneRequest::Content content,
                                uint64_t timeout_ms) override {
    content.timeout_on_silence = true;
    return waiter_.wait<Result<httpio::Response>>(
        address, kMaxTransferMs, [&](const auto& deliver) {
          thread_[0].post([this, to = address, request = std::move(content), timeout_ms,
                           done = deliver]() mutable {
            start_request(to, std::move(request), timeout_ms, std::move(done));
          });
        });
  }

  Result<std::string> run(const std::vector<std::string>& words, uint64_t timeout_ms) override {
    return waiter_.wait<Result<std::string>>(
        words.front(), timeout_ms + kGraceMs, [&](const auto& deliver) {
          thread_[0].post([this, command = words, timeout_ms, done = deliver] {
            start_command(command, timeout_ms, done);
          });
        });
  }

  void back_off(uint64_t limit_ms) override {
    std::random_device random;
    waiter_.sleep(std::uniform_int_distribution<uint64_t>(limit_ms / 2, limit_ms)(random));
  }

  uint64_t wall_ms() override { return wall_clock_ms(); }

  uint64_t monotonic_ms() override {
    const auto now = std::chrono::steady_clock::now().time_since_epoch();
    return static_cast<uint64_t>(now / std::chrono::milliseconds(1));
  }

  void cancel() override { waiter_.cancel(); }

 private:
  // A firewall may drop an idle connection silently, which would cost the next request a timeout.
  static constexpr uint64_t kMaxIdleMs = 15'000;
  // Ends a transfer that only trickles: a snapshot part at less than about 2 kB/s.
  static constexpr uint64_t kMaxTransferMs = 3'600'000;
  // Lets the loop's own timeout, which has the better message, expire first.
  static constexpr uint64_t kGraceMs = 500;

  struct Connection {
    std::string address;
    std::unique_ptr<httpio::OneRequest> request;
    uint64_t used_ms = 0;
  };
  struct Command {
    std::string output;
    std::unique_ptr<env::RunningCommand> running;
  };

  Result<net::Dialer*> dialer_for(const std::string& address) {
    if (!address.starts_with("https://")) return &plain_dialer_;
    if (!tls_dialer_) {
      tls::ClientOptions options;
      options.ca_file = ca_file_;
      options.alpn = {"http/1.1"};
      const auto context = tls::Context::client(options);
      if (!context.ok()) {
        return invalid_argument("CA certificates for S3 (see AWS_CA_BUNDLE): " +
                                context.status().message());
      }
      tls_dialer_.emplace(
          thread_[0],
          net::TcpDialerOptions{.tls = *context, .proxy_variable = net::ProxyVariable::kByScheme});
    }
    return &*tls_dialer_;
  }

  void start_request(const std::string& address, httpio::OneRequest::Content content,
                     uint64_t timeout_ms, httpio::OneRequest::Done done) {
    const Result<net::Dialer*> dialer = dialer_for(address);
    if (!dialer.ok()) return done(dialer.status());
    idle_.remove_if([this](const Connection& each) {
      return !each.request->reusable() || monotonic_ms() - each.used_ms > kMaxIdleMs;
    });
    auto slot = std::find_if(idle_.begin(), idle_.end(),
                             [&](const Connection& each) { return each.address == address; });
    if (slot == idle_.end()) slot = idle_.insert(slot, Connection{address, nullptr});
    busy_.splice(busy_.end(), idle_, slot);

    auto finish = [this, slot,
                   deliver = std::move(done)](Result<httpio::Response> response) mutable {
      slot->used_ms = monotonic_ms();
      idle_.splice(idle_.begin(), busy_, slot);
      if (response.ok()) {
        // A new connection may reach a healthier server.
        if (response->status >= 500) idle_.pop_front();
        return deliver(std::move(response));
      }
      idle_.clear();  // the others are probably broken too
      deliver(unavailable(response.status().message()));
    };
    if (slot->request != nullptr) {
      slot->request->reuse(std::move(content), timeout_ms, std::move(finish));
    } else {
      slot->request = std::make_unique<httpio::OneRequest>(
          thread_[0], **dialer, address, std::move(content), timeout_ms, std::move(finish));
    }
  }

  void start_command(const std::vector<std::string>& words, uint64_t timeout_ms,
                     std::function<void(Result<std::string>)> done) {
    if (!children_) children_.emplace(thread_[0]);
    const auto slot = commands_.emplace(commands_.end());
    const auto finish = [this, slot, deliver = std::move(done)](const Status& status) {
      deliver(status.ok() ? Result<std::string>(std::move(slot->output)) : status);
      commands_.erase(slot);
    };
    slot->running = children_->capture(words, timeout_ms, slot->output, finish);
  }

  const std::string ca_file_;
  Waiter waiter_;
  loop::LoopThreads thread_{"backup-s3", 1};
  // Used only on that thread.
  net::TcpDialer plain_dialer_{thread_[0], {.proxy_variable = net::ProxyVariable::kByScheme}};
  std::optional<net::TcpDialer> tls_dialer_;
  std::list<Connection> busy_;
  std::list<Connection> idle_;  // most recently used first
  std::optional<loop::ChildProcesses> children_;
  std::list<Command> commands_;
};

}  // namespace

std::unique_ptr<S3Transport> make_s3_transport(std::string ca_file) {
  return std::make_unique<PooledS3Transport>(std::move(ca_file));
}

}  // namespace gatehouse::backup
