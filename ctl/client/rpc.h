// Client: calls to a cluster, with what etcd's own client does about errors: another endpoint, a
// new token, once more.
//
// Errors carry etcd's text ("etcdserver: key is not provided"), "context deadline exceeded: " and
// what was in the way ("dial 127.0.0.1:2379: connection refused"), or
// "rpc error: code = Unimplemented desc = …" for what is not etcd's.
//
// Any thread; a Stream has at most one reader and one writer at a time.
#pragma once

#include <google/protobuf/message.h>

#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/result.h"
#include "ctl/client/tls.h"
#include "etcd/client/methods.h"

namespace gatehouse::ctl {

struct ClientOptions {
  std::vector<std::string> endpoints;  // host:port, http://…, https://…, unix://…, unixs://…
  Credentials tls;
  std::chrono::nanoseconds dial_timeout{};
  std::chrono::nanoseconds command_timeout{};
  std::chrono::nanoseconds keepalive_time{};
  std::chrono::nanoseconds keepalive_timeout{};
  int64_t max_request_bytes = 0;  // 0: 2 MiB
  int64_t max_receive_bytes = 0;  // 0: no limit
  std::string user;               // "": none
  std::string password;
  std::string token;  // ready-made (--auth-jwt-token)
};

namespace rpc = client;  // rpc::kRange
using client::Method;

// For an answer. A connection that a call needs is given up after the command timeout, whatever is
// said here; a stream waits for one as long as it takes, and says for what.
enum class Wait : uint8_t {
  kCommandTimeout,
  kUntilSilent,  // for a unary call that may be large: the command timeout limits only a pause
  kForever,
};

using Deadline = std::optional<std::chrono::steady_clock::time_point>;

// Whether an error message, or the reason of a canceled watch, says that the token has expired, is
// unknown to the member, or predates a change of users or roles.
bool is_stale_token(std::string_view message);

class Stream {
 public:
  virtual ~Stream() = default;  // cancels
  virtual bool write(const google::protobuf::Message& message) = 0;
  virtual void writes_done() = 0;
  // False at its end; finish() says why.
  virtual bool read(google::protobuf::Message* message) = 0;
  virtual void cancel() = 0;  // any thread
  virtual Status finish() = 0;
};

class Client {
 public:
  // Authenticates when there is a user; else no connection is made yet. Unavailable: no endpoint;
  // Unauthenticated: no token.
  static Result<std::unique_ptr<Client>> connect(ClientOptions options);
  virtual ~Client() = default;

  template <typename Request, typename Response>
  Status call(const Method<Request, Response>& method, const Request& request, Response* response,
              Wait wait = Wait::kCommandTimeout) {
    return call(method.path, request, response, wait);
  }
  // Unary requests with a stream of answers, too: write, then writes_done. `needs_leader`: the
  // stream breaks when its member loses the leader.
  template <typename Request, typename Response>
  std::unique_ptr<Stream> open(const Method<Request, Response>& method, bool needs_leader = false,
                               Wait wait = Wait::kForever) {
    return open(method.path, needs_leader, deadline_of(wait));
  }
  template <typename Request, typename Response>
  std::unique_ptr<Stream> open(const Method<Request, Response>& method, bool needs_leader,
                               Deadline deadline) {
    return open(method.path, needs_leader, deadline);
  }

  // Sends a unary request, once and with Wait::kUntilSilent. The response is read from the stream.
  virtual std::unique_ptr<Stream> start(const char* path, const google::protobuf::Message& request,
                                        size_t max_response_bytes) = 0;

  // For long-running commands, after a call or stream ended with `status`. Returns true, after a
  // short pause and a new login if one is needed, when the caller should try again. Otherwise
  // `status` is the error to report.
  virtual bool recover(Status& status) = 0;

  // Repeats an idempotent call through outages, for as long as `wanted` returns true.
  template <typename Request, typename Response>
  Status call_while(const std::function<bool()>& wanted, const Method<Request, Response>& method,
                    const Request& request, Response* response, Wait wait = Wait::kCommandTimeout) {
    while (true) {
      Status status = call(method, request, response, wait);
      if (status.ok() || !wanted() || !recover(status)) return status;
    }
  }

  const ClientOptions& options() const { return options_; }
  virtual std::string token() = 0;  // that its calls carry; "": none

 protected:
  explicit Client(ClientOptions options) : options_(std::move(options)) {}
  virtual Status call(const char* path, const google::protobuf::Message& request,
                      google::protobuf::Message* response, Wait wait) = 0;
  virtual std::unique_ptr<Stream> open(const char* path, bool needs_leader, Deadline deadline) = 0;
  Deadline deadline_of(Wait wait) const;

  const ClientOptions options_;
};

}  // namespace gatehouse::ctl
