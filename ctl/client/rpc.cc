#include "ctl/client/rpc.h"

#include <algorithm>
#include <optional>
#include <thread>

#include "common/base/check.h"
#include "common/rpc/client.h"
#include "common/rpc/typed.h"
#include "ctl/client/connections.h"
#include "ctl/client/password.h"
#include "etcd/errors.h"
#include "etcd/rpcs.h"
#include "etcd/stream_loss.h"

namespace gatehouse::ctl {
namespace {

using std::chrono::steady_clock;

constexpr int kMaxAttempts = 100;
constexpr std::chrono::milliseconds kCallRetryPause{25};
constexpr std::chrono::milliseconds kRecoveryPause{100};
constexpr size_t kDefaultRequestBytes = 2 << 20;
constexpr std::string_view kDeadlineText = "context deadline exceeded";

uint64_t milliseconds_of(std::chrono::nanoseconds time) {
  const auto ms = std::chrono::ceil<std::chrono::milliseconds>(time);
  return static_cast<uint64_t>(std::max<int64_t>(0, ms.count()));
}

Status translated(const Status& status) {
  const std::string& text = status.message();
  if (status.ok() || text.starts_with(etcd::errors::kPrefix) || text.starts_with("auth: ")) {
    return status;
  }
  if (status.code() == StatusCode::kDeadlineExceeded) {
    return text.starts_with(kDeadlineText) ? status
                                           : Status(status.code(), std::string(kDeadlineText));
  }
  if (status.code() == StatusCode::kCanceled) return Status(status.code(), "context canceled");
  return Status(status.code(), "rpc error: code = " + std::string(status_code_name(status.code())) +
                                   " desc = " + text);
}

// The deadline is that of one attempt.
bool is_outage(const Status& status) {
  return etcd::is_stream_loss(status) || status.code() == StatusCode::kDeadlineExceeded;
}

bool is_repeatable(std::string_view path) {
  if (path.starts_with("/gatehousepb.Usage/")) return true;
  const etcd::Rpc* method = etcd::find_rpc(path);
  CHECK(method != nullptr);
  // This tool only lists and disarms alarms, and both are idempotent.
  return method->repeatable || path == rpc::kAlarm.path;
}

class NetworkStream final : public Stream {
 public:
  NetworkStream(Connections& connections, CallPlan plan, size_t max_request_bytes)
      : connections_(connections),
        max_request_bytes_(max_request_bytes),
        call_(connections.start(std::move(plan))) {}
  ~NetworkStream() override { cancel(); }

  bool write(const google::protobuf::Message& message) override {
    if (call_->over()) return false;
    std::string bytes = wire::serialize_message(message);
    const Status size = wire::check_send_size(bytes.size(), max_request_bytes_);
    if (size.ok()) {
      connections_.send(call_, std::move(bytes));
    } else {
      connections_.end(call_, size);
    }
    return size.ok();
  }
  void writes_done() override { connections_.half_close(call_); }
  bool read(google::protobuf::Message* message) override {
    std::string bytes;
    if (!connections_.read(call_, bytes)) return false;
    const Status parsed = wire::parse_message(bytes, *message);
    if (!parsed.ok()) connections_.end(call_, parsed);
    return parsed.ok();
  }
  void cancel() override {
    connections_.end(call_, Status(StatusCode::kCanceled, "context canceled"));
  }
  Status finish() override { return translated(call_->wait()); }

 private:
  Connections& connections_;
  const size_t max_request_bytes_;
  const std::shared_ptr<Call> call_;
};

class NetworkClient final : public Client {
 public:
  NetworkClient(ClientOptions given, std::unique_ptr<Connections> connections)
      : Client(std::move(given)),
        max_request_bytes_(options_.max_request_bytes > 0
                               ? static_cast<size_t>(options_.max_request_bytes)
                               : kDefaultRequestBytes),
        connections_(std::move(connections)),
        token_(options_.token) {}

  Status authenticate() {
    const std::string password(password_in(options_.password));
    Status status = log_in(password);
    // Earlier releases stored the whole line of a password file.
    if (password != options_.password && etcd::errors::kLoginFailed.matches(status)) {
      return log_in(options_.password);
    }
    return status;
  }

  Status log_in(const std::string& password) {
    etcdserverpb::AuthenticateRequest request;
    request.set_name(options_.user);
    request.set_password(password);
    etcdserverpb::AuthenticateResponse response;
    Status status = call_once(rpc::kAuthenticate.path, request, &response,
                              steady_clock::now() + options_.dial_timeout);
    // A cluster without authentication serves everyone.
    if (!status.ok() && !etcd::errors::kAuthNotEnabled.matches(status)) return status;
    const std::lock_guard lock(mutex_);
    token_ = response.token();
    return {};
  }

  bool recover(Status& status) override {
    if (is_stale_token(status.message()) && !options_.user.empty()) status = authenticate();
    if (!status.ok() && !is_outage(status)) return false;
    std::this_thread::sleep_for(kRecoveryPause);
    return true;
  }

  std::string token() override {
    const std::lock_guard lock(mutex_);
    return token_;
  }

  std::unique_ptr<Stream> start(const char* path, const google::protobuf::Message& request,
                                size_t max_response_bytes) override {
    CallPlan limited = unary_plan(path, std::nullopt, Wait::kUntilSilent);
    limited.max_receive_bytes = max_response_bytes;
    auto stream =
        std::make_unique<NetworkStream>(*connections_, std::move(limited), max_request_bytes_);
    if (stream->write(request)) stream->writes_done();
    return stream;
  }

 protected:
  Status call(const char* path, const google::protobuf::Message& request,
              google::protobuf::Message* response, Wait wait) override {
    Deadline deadline = deadline_of(wait);
    bool renewed = false;
    for (int attempt = 1;; ++attempt) {
      const Status status = call_once(path, request, response, deadline, wait);
      if (status.ok()) return status;
      // The time for retries begins when the transfer breaks off.
      if (wait == Wait::kUntilSilent && attempt == 1) deadline = deadline_of(wait);
      if (is_stale_token(status.message()) && !std::exchange(renewed, true)) {
        if (!options_.user.empty()) GATEHOUSE_RETURN_IF_ERROR(authenticate());
        continue;
      }
      // A proxy that signs tokens for certificates needs a moment to learn of a change to the
      // users.
      const bool outdated =
          status.message().ends_with(etcd::errors::kOldAuthRevision.text) && token().empty();
      const bool unavailable = status.code() == StatusCode::kUnavailable && is_repeatable(path);
      if ((!outdated && !unavailable) || attempt == kMaxAttempts ||
          (deadline && steady_clock::now() + kCallRetryPause > *deadline)) {
        return status;
      }
      std::this_thread::sleep_for(kCallRetryPause);
    }
  }

  std::unique_ptr<Stream> open(const char* path, bool needs_leader, Deadline deadline) override {
    return std::make_unique<NetworkStream>(*connections_, plan(path, needs_leader, deadline),
                                           max_request_bytes_);
  }

 private:
  CallPlan plan(const char* path, bool needs_leader, Deadline deadline) {
    CallPlan plan;
    plan.path = path;
    if (needs_leader) plan.metadata.emplace_back("hasleader", "true");
    if (deadline) {
      plan.timeout_ms = milliseconds_of(*deadline - steady_clock::now());
    }
    // Older members refuse a login that carries an expired token.
    if (plan.path == rpc::kAuthenticate.path) return plan;
    const std::lock_guard lock(mutex_);
    if (!token_.empty()) plan.metadata.emplace_back("token", token_);
    return plan;
  }

  CallPlan unary_plan(const char* path, Deadline deadline, Wait wait) {
    const uint64_t timeout_ms = milliseconds_of(options_.command_timeout);
    CallPlan unary = plan(path, false, wait == Wait::kCommandTimeout ? deadline : Deadline());
    // Where an answer may take any time, a connection may not.
    if (!unary.timeout_ms) unary.connect_ms = timeout_ms;
    if (wait == Wait::kUntilSilent) unary.max_silence_ms = std::max<uint64_t>(timeout_ms, 1);
    return unary;
  }

  Status call_once(const char* path, const google::protobuf::Message& request,
                   google::protobuf::Message* response, Deadline deadline,
                   Wait wait = Wait::kCommandTimeout) {
    CallPlan unary = unary_plan(path, deadline, wait);
    unary.unary = true;
    unary.request = wire::serialize_message(request);
    const Status size = wire::check_send_size(unary.request.size(), max_request_bytes_);
    if (!size.ok()) return translated(size);
    const std::shared_ptr<Call> call = connections_->start(std::move(unary));
    std::string bytes;
    const bool answered = connections_->read(call, bytes);
    const Status status = call->wait();
    if (!status.ok()) return translated(status);
    if (!answered) return translated(internal_error("the server sent no response"));
    response->Clear();
    return translated(wire::parse_message(bytes, *response));
  }

  const size_t max_request_bytes_;
  const std::unique_ptr<Connections> connections_;
  std::mutex mutex_;  // over the token
  std::string token_;
};

}  // namespace

bool is_stale_token(std::string_view message) {
  return message.ends_with(etcd::errors::kInvalidToken.text) ||
         message.ends_with(etcd::errors::kUserEmpty.text) ||
         message.ends_with(etcd::errors::kOldAuthRevision.text);
}

Deadline Client::deadline_of(Wait wait) const {
  if (wait == Wait::kForever) return std::nullopt;
  return steady_clock::now() + options_.command_timeout;
}

Result<std::unique_ptr<Client>> Client::connect(ClientOptions options) {
  if (options.endpoints.empty()) return unavailable("etcdclient: no available endpoints");
  Result<std::unique_ptr<Connections>> connections = Connections::open(options);
  GATEHOUSE_RETURN_IF_ERROR(connections.status());
  auto client = std::make_unique<NetworkClient>(std::move(options), *std::move(connections));
  if (!client->options().user.empty()) {
    const Status status = client->authenticate();
    if (!status.ok()) return Status(StatusCode::kUnauthenticated, status.message());
  }
  return std::unique_ptr<Client>(std::move(client));
}

}  // namespace gatehouse::ctl
