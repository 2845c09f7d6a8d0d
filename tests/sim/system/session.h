// Session: one user's gRPC connection to a proxy or a member. Like etcd's client, it logs in when
// a call is refused for a missing or invalid token.
#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "common/net/tcp_dialer.h"
#include "common/rpc/subchannel.h"
#include "common/rpc/typed.h"
#include "tests/sim/system/world.h"

namespace gatehouse::system_sim {

inline constexpr const char* kPassword = "pw";

// Keys are "/<area>/<access>/<digit>". Proxies are usually configured to mirror the first area.
inline constexpr const char* kAreas[] = {"/mirrored/", "/plain/"};
// With authentication, "guest" may read the first of these, "root" everything, and "" nothing.
inline constexpr const char* kAccess[] = {"public/", "secret/"};

// Values for the slow clients, which together exceed an HTTP/2 window.
inline constexpr const char* kBulkPrefix = "/bulk/";
inline constexpr size_t kBulkKeys = 6;
inline constexpr size_t kBulkValueBytes = size_t{64} << 10;
inline std::string bulk_key(size_t i) { return kBulkPrefix + std::to_string(i); }

std::string prefix_end(std::string prefix);

class Session {
 public:
  Session(World& world, HostId server, std::string user);

  World& world() { return world_; }
  HostId server() const { return server_; }
  std::string describe() const;
  // Once authentication is enabled.
  bool may_read(std::string_view prefix) const;

  // Valid until the call ends.
  using CallId = std::list<std::unique_ptr<rpc::ClientCall>>::iterator;

  // `done`: void(const Status&, const Response&). With kNever, the call has no deadline.
  template <typename Response, typename Request, typename Done>
  CallId call(std::string_view path, const Request& request, uint64_t timeout_ms, Done done) {
    rpc::CallOptions with = options();
    if (timeout_ms != kNever) with.deadline_ms = world_.kernel.now_ms() + timeout_ms;
    const auto slot = calls_.emplace(calls_.end());
    *slot = rpc::call_unary_typed<Response>(
        channel_, path, with, request,
        [this, slot, done = std::move(done)](const rpc::CallResult& result,
                                             const Response& response) {
          world_.client_loop.destroy_later(std::move(*slot));
          calls_.erase(slot);
          if (!result.status.ok()) on_error(result.status.message());
          done(result.status, response);
        });
    return slot;
  }
  // Its `done` is not called.
  void cancel(CallId call) { calls_.erase(call); }

  std::unique_ptr<rpc::ClientCall> open(std::string_view path, rpc::ClientHandler& handler) {
    return channel_.start(path, options(), handler);
  }
  // Streams report their errors here.
  void on_error(std::string_view message);

 private:
  rpc::CallOptions options() const;

  World& world_;
  const HostId server_;
  const std::string user_;
  std::string token_;
  size_t token_epoch_ = 0;
  uint64_t next_login_ms_ = 0;
  net::TcpDialer dialer_;
  rpc::Subchannel channel_;
  std::list<std::unique_ptr<rpc::ClientCall>> calls_;
};

}  // namespace gatehouse::system_sim
