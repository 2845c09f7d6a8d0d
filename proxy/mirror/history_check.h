// HistoryCheck: finds out cheaply whether the cluster still has the history that a mirror follows.
//
// No response header can prove that: a restored cluster can have the same ids, the same term and a
// higher revision. But a restore restarts every member. If a linearizable read succeeds on a
// connection that was already open when the history was last verified, that history still has a
// quorum.
//
//   read on an old connection ── succeeds ──> kContinuous
//     └─ read on any connection ── fails ──> kUnreachable
//          └─ on an old one again (an election may have failed the first) ── fails ──> kUnproven
//
// Any response with another cluster id or a lower revision gives kReplaced.
//
// Thread: the upstream's loop.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "common/base/unique_function.h"
#include "common/rpc/client.h"
#include "etcd/response_header.h"
#include "proxy/mirror/caller.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::mirror {

// A point in a cluster's history.
struct Position {
  uint64_t cluster_id = 0;
  int64_t revision = 0;

  // `response` answers a linearizable read that was sent after this position was reached.
  bool contradicted_by(std::string_view response) const;
};

// The header of a response; zeros if it has none.
etcd::ResponseHeader header_of(std::string_view response);

class HistoryCheck {
 public:
  static constexpr uint64_t kTimeoutMs = 3000;

  enum class Outcome : uint8_t { kContinuous, kUnreachable, kUnproven, kReplaced };
  using Done = UniqueFunction<void(Outcome outcome)>;

  // Connections up to `verified_connection` are the old ones. `done` is called once, from a later
  // turn, and may destroy the check.
  HistoryCheck(upstream::Upstream& upstream, Caller caller, Position position,
               uint64_t verified_connection, Done done);

 private:
  enum class Step : uint8_t { kOld, kAny, kOldAgain };

  void read(Step step);
  void on_response(Step step, const Status& status, std::string_view response);
  void finish(Outcome outcome);

  upstream::Upstream& upstream_;
  const Caller caller_;
  const Position position_;
  const uint64_t verified_connection_;
  Done done_;
  std::unique_ptr<rpc::ClientCall> call_;
};

}  // namespace gatehouse::mirror
