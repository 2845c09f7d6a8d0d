// FullProof: proves all keys of a mirror against the cluster's, one part after another (proof.h).
//
// Each part is proven at the cluster's current revision, which no compaction can have removed. If it
// shows changes that the store lacks, the verdict waits until the watch has delivered them or has
// reached that revision.
//
// Thread: the upstream's loop.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/unique_function.h"
#include "common/env/executor.h"
#include "common/rpc/client.h"
#include "etcd/range_proof.h"
#include "proxy/mirror/caller.h"
#include "proxy/mirror/mirror.h"

namespace gatehouse::mirror {

class FullProof {
 public:
  enum class Outcome : uint8_t {
    kSame,
    kDifferent,
    kUndecided,  // it may succeed later
    kRefused,    // for the credentials
  };
  using Done = UniqueFunction<void(Outcome outcome)>;

  // The upstream and the mirror outlive it. For `max_connection`, see upstream::CallKind. `done` is
  // called once, from a later turn, and may destroy the proof.
  FullProof(upstream::Upstream& upstream, Mirror& mirror, Caller caller, uint64_t max_connection,
            Done done);

  // Whether a part waits for the watch.
  bool waits() const { return proof_.has_value(); }
  // Judges that part again, from a later turn.
  void reconsider();
  // The same, if the store has reached the part's revision.
  void on_published();

  // After kSame: the store was right at the cluster's revision(), when it had this view.
  int64_t revision() const { return revision_; }
  const View& view() const { return *view_; }

 private:
  etcd::ProofQuery query() const;
  void ask_part();
  void on_answer(const Status& status, std::string_view response);
  void judge_part();
  void finish(Outcome outcome);

  upstream::Upstream& upstream_;
  Mirror& mirror_;
  const Caller caller_;
  const uint64_t max_connection_;
  Done done_;
  const int64_t since_;
  std::shared_ptr<const View> view_;
  int64_t revision_ = 0;
  std::string part_key_;
  std::string part_end_;
  std::unique_ptr<rpc::ClientCall> call_;
  std::string response_;
  std::optional<etcd::Proof> proof_;  // refers to response_
  env::Timer timer_;
};

}  // namespace gatehouse::mirror
