// Gate: what etcd's interceptors refuse before a method sees the call: nearly everything on a
// learner; calls that ask for a leader ("hasleader: true" in their metadata) while there is none,
// and streams of those that lose it. ("not capable" is for clusters of etcd 2, which none of 3.4 on
// can be part of.) And what would be refused too early: a call with the token of a login that this
// member has yet to hear of waits for that.
//
// "No leader" ends a client's watch for good, so it is not said of a passing moment:
// - Until this member has known its first leader, when etcd would not answer at all, a call waits
//   an election timeout for one. A stream then gets an Unavailable that clients try again after.
// - A stream that comes within an election timeout of a leader's loss waits for the rest of it.
//
// A member that is still joining does not know yet whether the cluster has authentication. KV calls
// and watches wait until it has caught up: a watch is authorized only once, and a proxy takes a
// successful read as permission to serve its mirror.
//
// Thread: that of the loop whose calls pass it.
#pragma once

#include <cstdint>
#include <memory>

#include "common/env/executor.h"
#include "common/rpc/server.h"
#include "member/api/callers.h"
#include "member/membership/cluster.h"
#include "member/replica/lane.h"
#include "member/replica/progress.h"

namespace gatehouse::api {

class Gate {
 public:
  // All outlive it. Without `cluster`, the member counts as joined and reports no history.
  Gate(replica::Lane& lane, const Callers& callers, uint64_t election_timeout_ms,
       const membership::Cluster* cluster = nullptr)
      : lane_(lane),
        progress_(lane.progress()),
        callers_(callers),
        election_timeout_ms_(election_timeout_ms),
        cluster_(cluster) {}

  // The method's handler, or one that refuses, or one that ends a stream without a leader.
  std::unique_ptr<rpc::ServerHandler> pass(rpc::ServerCall& call,
                                           const rpc::Server::HandlerFactory& factory);

 private:
  // What a learner lets through, and for which of a method's requests.
  enum class OnLearner : uint8_t { kRefused, kServed, kServedIfSerializable };

  bool is_joining();
  bool lacks_leader(const rpc::ServerCall& call) const;
  // How long a call that lacks a leader waits for one.
  uint64_t patience_ms(const rpc::ServerCall& call) const;
  Status refusal(const rpc::ServerCall& call, OnLearner on_learner);
  static OnLearner on_learner(const rpc::Method& method);
  std::unique_ptr<rpc::ServerHandler> pass_now(rpc::ServerCall& call,
                                               const rpc::Server::HandlerFactory& factory);
  std::unique_ptr<rpc::ServerHandler> admit(rpc::ServerCall& call,
                                            const rpc::Server::HandlerFactory& factory,
                                            OnLearner on_learner);

  replica::Lane& lane_;
  const replica::Progress& progress_;
  const Callers& callers_;
  const uint64_t election_timeout_ms_;
  const membership::Cluster* const cluster_;
  bool joined_ = false;
};

// Every method of `services`, which is served by nobody itself, behind the gate in `server`, but
// for those that are there already. Both outlive the serving.
void add_gated(const rpc::Server& services, Gate& gate, rpc::Server& server);

}  // namespace gatehouse::api
