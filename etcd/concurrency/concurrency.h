// What Lock and Election have in common. Both stand in a queue that is made of ordinary keys: each
// who waits has a key `<name>/<lease in hex>`, and the oldest of these (the lowest create revision)
// has its turn.
//
//   door/1389   create revision 7    <- holds the lock, or leads
//   door/138a   create revision 9    waits until no key of a revision below 9 is left
//
// They are clients of KV, Watch and Lease like any other. Errors are what etcd's in-process client
// makes of a member's answer: the same text, but its code is lost and becomes Unknown.
//
// A stopping member ends the watches, and with them the waiting calls, with Unavailable. Their keys
// stay, so that a retry with the same lease keeps its place. Only a call that named no lease, which
// no retry can continue, deletes its key.
//
// Thread: that of the call that is served.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "common/base/status.h"
#include "common/base/unique_function.h"
#include "common/rpc/client.h"
#include "common/rpc/server.h"
#include "common/rpc/typed.h"
#include "etcd/client/call.h"
#include "proto/rpc.pb.h"

namespace gatehouse::concurrency {

// Of a lease that is made because the caller named none; nobody renews it.
inline constexpr int64_t kLeaseSeconds = 60;

// "<name>/", and the end of the range of keys that begin with it.
std::string queue_prefix(std::string_view name);
std::string queue_end(std::string_view prefix);
// "<prefix><lease>" as Go's %x writes an int64.
std::string place_key(std::string_view prefix, int64_t lease);

// The range request for the key of the lowest create revision, who has its turn.
etcdserverpb::RangeRequest first_in_queue(std::string_view prefix);

// `if create_revision(key) = revision`: of an empty transaction.
void if_created_at(etcdserverpb::TxnRequest& txn, const std::string& key, int64_t revision);

// Inner calls are made with the caller's metadata (its token) and on its behalf. Its deadline ends
// them from outside, as its cancellation does.
rpc::CallOptions options_for(const rpc::ServerCall& call);

// How a failure of an inner call is told to the caller.
Status as_told(const Status& inner);
// Whether the caller is expected to retry after this result of as_told(): its member is stopping,
// or a proxy has lost it.
inline bool invites_retry(const Status& told) { return told.code() == StatusCode::kUnavailable; }

// Calls that outlive the one that made them: who is cancelled while it waits still gives up its
// place. Destroying it cancels them.
class Farewells {
 public:
  // Nobody waits for the answer.
  void call(rpc::CallTarget& target, std::string_view path, const rpc::CallOptions& options,
            const std::string& request);

  // Keeps a call that is under way until drop(), which the call's own callback may do.
  uint64_t keep(std::unique_ptr<rpc::ClientCall> call);
  void drop(uint64_t id) { calls_.erase(id); }
  bool empty() const { return calls_.empty(); }

 private:
  std::unordered_map<uint64_t, std::unique_ptr<rpc::ClientCall>> calls_;
  uint64_t next_ = 0;
};

// What the calls of one service work with; all that is referred to outlives them.
struct Service {
  rpc::CallTarget& target;
  Farewells farewells;
  // Whether a retry may reach a member that adopts a key without writing it. Null: never.
  std::function<bool()> mixed_cluster;
  size_t max_request_bytes = SIZE_MAX;
  // Sees each unary response before the client does. May be null.
  std::function<void(const rpc::ServerCall& call, std::string_view response)> on_response = nullptr;
};

// A watch of one range. Destroying it ends it; it may be destroyed within its callbacks.
class Watch final : private rpc::ClientHandler {
 public:
  enum class Next : uint8_t {
    kMore,
    kLater,   // not before want()
    kEnough,  // the watch was destroyed
  };
  using OnEvents = UniqueFunction<Next(const etcdserverpb::WatchResponse& response)>;
  using OnEnd = UniqueFunction<void(const Status& why)>;  // why is never OK

  Watch(rpc::CallTarget& target, const rpc::CallOptions& options,
        const etcdserverpb::WatchCreateRequest& request, OnEvents on_events, OnEnd on_end);

  void want() { call_->want_message(); }

 private:
  void on_message(std::string_view message) override;
  void on_finish(const rpc::CallResult& result) override;
  void end(const Status& why);

  OnEvents on_events_;
  OnEnd on_end_;
  std::unique_ptr<rpc::ClientCall> call_;
};

// Waits until no key below `prefix` with a create revision of `max_create_revision` or less is
// left: looks for the youngest of them, watches it go, and looks again.
class Turn {
 public:
  using Done = UniqueFunction<void(const Status& status)>;

  // `done` comes once, from a later turn, unless this is destroyed; it may destroy this.
  Turn(rpc::CallTarget& target, rpc::CallOptions options, std::string prefix,
       int64_t max_create_revision, Done done);

 private:
  void look();
  void watch(const std::string& key, int64_t revision);

  rpc::CallTarget& target_;
  const rpc::CallOptions options_;
  const std::string prefix_;
  const int64_t max_create_revision_;
  Done done_;
  std::unique_ptr<rpc::ClientCall> range_;
  std::unique_ptr<Watch> watch_;
};

// The handler of a method with one request.
template <typename Request>
class Served : public rpc::ServerHandler {
 public:
  Served(rpc::ServerCall& the_call, Service& the_service) : call(the_call), service(the_service) {}
  void on_message(std::string_view message) final {
    parsed_ = rpc::check_send_size(message.size(), service.max_request_bytes);
    if (parsed_.ok()) parsed_ = rpc::parse_message(message, request);
  }
  void on_half_close() final {
    if (parsed_.ok()) {
      run();
    } else {
      call.finish(parsed_);
    }
  }
  // What the call had under way ends with its handler.
  void on_cancel(const Status&) override {}

 protected:
  virtual void run() = 0;

  template <typename Response>
  void answer(const Response& response) {
    const std::string message = rpc::serialize_message(response);
    if (service.on_response) service.on_response(call, message);
    call.send(message);
    call.finish(Status());
  }

  // One inner call at a time. `done`: void(const Response&), for a good answer; a failure ends the
  // call.
  template <typename Response, typename InnerRequest, typename Done>
  void ask(client::Method<InnerRequest, Response> method, const InnerRequest& inner, Done done) {
    inner_ = client::call(
        service.target, method, options_for(call), inner,
        [this, done = std::move(done)](const rpc::CallResult& result, const Response& response) {
          if (result.status.ok()) {
            done(response);
          } else {
            call.finish(as_told(result.status));
          }
        });
  }

  // `done`: void(int64_t lease), the one given or, for 0, a new one.
  template <typename Done>
  void with_lease(int64_t lease, Done done) {
    if (lease != 0) return done(lease);
    etcdserverpb::LeaseGrantRequest grant;
    grant.set_ttl(kLeaseSeconds);
    ask(client::kLeaseGrant, grant,
        [done = std::move(done)](const etcdserverpb::LeaseGrantResponse& granted) {
          done(granted.id());
        });
  }

  rpc::ServerCall& call;
  Service& service;
  Request request;

 private:
  Status parsed_;
  std::unique_ptr<rpc::ClientCall> inner_;
};

}  // namespace gatehouse::concurrency
