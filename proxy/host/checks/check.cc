#include "proxy/host/checks/check.h"

#include <unistd.h>

#include <algorithm>
#include <string_view>
#include <utility>

#include "common/base/check.h"
#include "common/env/entropy.h"
#include "common/httpio/one_request.h"
#include "common/net/address.h"
#include "common/rpc/subchannel.h"
#include "common/rpc/typed.h"
#include "proto/health.pb.h"
#include "proxy/host/checks/bare_line_feeds.h"
#include "proxy/host/checks/redirect.h"

namespace gatehouse::agent {

namespace {

constexpr size_t kMaxWordsBytes = 200;  // of an answer's text

class TcpCheck final : public Check {
 public:
  TcpCheck(env::Executor& executor, net::Dialer& dialer, const CheckOptions& options,
           const std::string& address, CheckDone done)
      : done_(std::move(done)), timer_(executor, [this, address] {
          dial_.reset();
          finish(unavailable("dial " + address + ": no connection in time"));
        }) {
    timer_.arm(options.timeout_ms);
    // A stream that comes is closed with the result.
    dial_ = dialer.dial(address, [this](Result<std::unique_ptr<env::ByteStream>> stream) {
      timer_.cancel();
      finish(stream.ok() ? Status() : stream.status());
    });
  }

 private:
  void finish(const Status& status) {
    CheckDone done = std::move(done_);
    done(status);
  }

  CheckDone done_;
  env::Timer timer_;
  std::unique_ptr<net::Dial> dial_;
};

// The first line, as far as it fits a log.
std::string first_words(std::string_view body) {
  return std::string(body.substr(0, std::min(body.find_first_of("\r\n"), kMaxWordsBytes)));
}

// The Host header, or else the TLS server name. "": the address.
std::string virtual_host(const CheckOptions& options, const std::string& address) {
  for (const auto& [name, value] : options.headers) {
    if (name == "host") return value;
  }
  const Result<net::Address> parsed = net::parse_address(address);
  if (!options.tls || options.tls->server_name.empty() || !parsed.ok()) return "";
  return net::Address{.host = options.tls->server_name, .port = parsed->port}.to_string();
}

httpio::OneRequest::Content check_request(const CheckOptions& options, const HttpTarget& target) {
  httpio::OneRequest::Content request{.path = target.path};
  if (!target.authority.empty()) request.headers.add("host", target.authority);
  for (const auto& [name, value] : options.headers) {
    if (name != "host") request.headers.add(name, value);
  }
  if (!request.headers.get("accept")) request.headers.add("accept", "*/*");
  return request;
}

// A TLS server hangs up on a plain request, or answers it with an alert.
Status with_tls_advice(const Status& failure) {
  for (const std::string_view sign :
       {"connection closed by the server", "reset by peer", "not HTTP/1.1"}) {
    if (failure.message().find(sign) == std::string::npos) continue;
    return Status(failure.code(),
                  failure.message() + " (if the port uses TLS, use an https check)");
  }
  return failure;
}

class HttpCheck final : public Check {
 public:
  HttpCheck(env::Executor& executor, net::Dialer& dialer, const CheckOptions& options,
            const std::string& address, CheckDone done)
      : executor_(executor),
        options_(options),
        deadline_ms_(executor.now_ms() + options.timeout_ms),
        done_(std::move(done)),
        target_{address, virtual_host(options, address), options.path},
        dialer_(dialer) {
    send();
  }

 private:
  static constexpr int kMaxRedirects = 10;

  void send() {
    const uint64_t now_ms = executor_.now_ms();
    request_ = std::make_unique<httpio::OneRequest>(
        executor_, dialer_, target_.address, check_request(options_, target_),
        std::max(deadline_ms_, now_ms + 1) - now_ms,
        [this](const Result<httpio::Response>& response) {
          if (response.ok()) return on_response(*response);
          finish(options_.tls ? response.status() : with_tls_advice(response.status()));
        });
  }

  void on_response(const httpio::Response& response) {
    for (const auto& [low, high] : options_.statuses) {
      if (response.status >= low && response.status <= high) return finish({});
    }
    std::string words = first_words(response.body);
    const std::optional<std::string_view> location = response.headers.get("location");
    if (response.status / 100 == 3 && location) {
      Result<HttpTarget> next = follow_redirect(target_, options_.tls.has_value(), *location);
      if (++redirects_ > kMaxRedirects) next = invalid_argument("too many redirects");
      if (next.ok()) {
        target_ = *std::move(next);
        return send();
      }
      words = next.status().message() + "; check another path, or list the code in \"status\"";
    }
    finish(unavailable(target_.address + ": HTTP " + std::to_string(response.status) +
                       (words.empty() ? "" : ": " + words)));
  }

  void finish(const Status& status) {
    CheckDone done = std::move(done_);
    done(status);
  }

  env::Executor& executor_;
  const CheckOptions options_;
  const uint64_t deadline_ms_;
  CheckDone done_;
  HttpTarget target_;
  int redirects_ = 0;
  BareLineFeeds dialer_;
  std::unique_ptr<httpio::OneRequest> request_;
};

// By gRPC's health checking protocol, on a connection of its own.
class GrpcCheck final : public Check {
 public:
  GrpcCheck(env::Executor& executor, net::Dialer& dialer, const CheckOptions& options,
            const std::string& address, CheckDone done)
      : channel_(executor, dialer, entropy_, address,
                 {.authority = virtual_host(options, address), .tls = options.tls.has_value()}),
        // Not from within the call's callback, where the channel must not be destroyed.
        timer_(executor, [this, done = std::move(done)]() mutable { done(Status(verdict_)); }) {
    grpc::health::v1::HealthCheckRequest request;
    request.set_service(options.path);
    rpc::CallOptions call{.deadline_ms = executor.now_ms() + options.timeout_ms,
                          .max_receive_bytes = 4096};
    for (const auto& [name, value] : options.headers) {
      if (name != "host") call.metadata.emplace_back(name, value);
    }
    call_ = rpc::call_unary_typed<Response>(
        channel_, "/grpc.health.v1.Health/Check", call, request,
        [this, address](const rpc::CallResult& result, const Response& response) {
          if (!result.status.ok()) {
            verdict_ = unavailable(address + ": gRPC: " + first_words(result.status.message()));
          } else if (response.status() != Response::SERVING) {
            verdict_ =
                unavailable(address + ": gRPC: " + Response::ServingStatus_Name(response.status()));
          }
          timer_.arm(0);
        });
  }

 private:
  using Response = grpc::health::v1::HealthCheckResponse;

  env::SystemEntropy entropy_;
  rpc::Subchannel channel_;
  Status verdict_;
  env::Timer timer_;
  std::unique_ptr<rpc::ClientCall> call_;
};

// Whether this process cannot see those of other users, as under systemd's ProtectProc.
bool is_sandboxed() {
  static const bool sandboxed = ::access("/proc/self", F_OK) == 0 && ::access("/proc/1", F_OK) != 0;
  return sandboxed;
}

Status explained(const Status& status) {
  if (status.ok() || !is_sandboxed()) return status;
  return Status(
      status.code(),
      status.message() + " (in the proxy's sandbox, which hides other processes, /home and /tmp)");
}

class ExecCheck final : public Check {
 public:
  ExecCheck(env::CommandRunner& commands, const CheckOptions& options, CheckDone done)
      : command_(commands.run(options.command, options.timeout_ms,
                              [done = std::move(done)](const Status& status) mutable {
                                CheckDone last = std::move(done);
                                last(explained(status));
                              })) {}

 private:
  const std::unique_ptr<env::RunningCommand> command_;
};

class NoCheck final : public Check {
 public:
  NoCheck(env::Executor& executor, CheckDone done)
      : timer_(executor, [done = std::move(done)]() mutable {
          CheckDone last = std::move(done);
          last(Status());
        }) {
    timer_.arm(0);
  }

 private:
  env::Timer timer_;
};

}  // namespace

std::unique_ptr<Check> begin_check(env::Executor& executor, net::Dialer& dialer,
                                   env::CommandRunner& commands, const CheckOptions& options,
                                   const std::string& address, CheckDone done) {
  CHECK(options.kind != CheckOptions::Kind::kTtl);
  switch (options.kind) {
    case CheckOptions::Kind::kTtl:
    case CheckOptions::Kind::kNone:
      break;
    case CheckOptions::Kind::kTcp:
      return std::make_unique<TcpCheck>(executor, dialer, options, address, std::move(done));
    case CheckOptions::Kind::kHttp:
      return std::make_unique<HttpCheck>(executor, dialer, options, address, std::move(done));
    case CheckOptions::Kind::kGrpc:
      return std::make_unique<GrpcCheck>(executor, dialer, options, address, std::move(done));
    case CheckOptions::Kind::kExec:
      return std::make_unique<ExecCheck>(commands, options, std::move(done));
  }
  return std::make_unique<NoCheck>(executor, std::move(done));
}

}  // namespace gatehouse::agent
