// Misses: reads that a member must answer. Identical ones that wait at the same time share one
// upstream call: "identical" is the request's bytes and all metadata, the caller's token included.
//
// A call in flight may have read before a write that a newcomer knows of. So only a serializable
// read joins it, and only if no client has seen a later revision since it began. Others join the
// next call, which starts when the first has ended or after kGatherMs, so that sharing never costs a
// round trip.
//
// A large response is relayed in parts if one reader waits for it. Several readers share one copy
// if the memory budget has room, and otherwise get a call each, so that none waits for another.
//
// Thread: the upstream's loop.
#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include "common/base/client_memory.h"
#include "common/rpc/client.h"
#include "proxy/api/member_call.h"
#include "proxy/api/passthrough.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::proxy::api {

class Misses {
 public:
  static constexpr uint64_t kGatherMs = 2;

  struct SharedResponse {
    client_memory::OptionalHold memory;
    std::shared_ptr<const std::string> bytes;
    rpc::Metadata trailing;
  };

  class Waiter {
   public:
    // What a member has put before its answer; right before that, if there is any.
    virtual void on_metadata(const rpc::Metadata& metadata) { static_cast<void>(metadata); }
    // From a later turn, once.
    virtual void on_answer(const rpc::CallResult& result, std::string_view response) = 0;

    // The highest revision that its client may have seen by now.
    virtual int64_t seen_revision() const { return 0; }
    // See rpc::CallOptions.
    virtual bool wait_for_ready() const { return false; }
    // A read that an outage holds shares no call, so that its own deadline applies.
    virtual std::optional<uint64_t> deadline_ms() const { return std::nullopt; }

    // If true, a large response arrives through one of the next two instead of on_answer().
    virtual bool accepts_large() const { return false; }
    // Must keep the call and call its relay_to().
    virtual void on_relay(std::unique_ptr<MemberCall>&& /*call*/, std::string_view /*first_part*/) {
    }
    virtual void on_shared(const SharedResponse& /*response*/) {}

   protected:
    virtual ~Waiter() = default;

   private:
    friend class Misses;
    struct Flight* flight_ = nullptr;
    std::list<Waiter*>* list_ = nullptr;
    std::list<Waiter*>::iterator place_;
  };

  // The upstream outlives it. Nobody waits when it is destroyed.
  Misses(upstream::Upstream& upstream, UpstreamLimits limits);
  ~Misses();

  // `metadata` goes with the request. Returns whether an upstream call was shared.
  bool ask(rpc::Metadata metadata, std::string_view request, bool may_join, Waiter& waiter);
  void cancel(Waiter& waiter);

 private:
  friend class Waiter;
  bool join(std::string key, rpc::Metadata metadata, std::string_view request, bool may_join,
            Waiter& waiter, std::optional<uint64_t> deadline_ms = std::nullopt);
  void start(Flight& flight, std::optional<uint64_t> deadline_ms = std::nullopt);
  void on_answer(Flight& flight, MemberCall::Answer& answer);
  void on_large(Flight& flight, const MemberCall::Answer& first, size_t size);
  void start_next(Flight& flight);
  void start_next_early(Flight& flight);
  // A key that no other read has.
  std::string unique_key() { return std::to_string(++unshared_calls_); }

  upstream::Upstream& upstream_;
  const UpstreamLimits limits_;
  uint64_t unshared_calls_ = 0;
  std::unordered_map<std::string, std::unique_ptr<Flight>> flights_;
};

}  // namespace gatehouse::proxy::api
