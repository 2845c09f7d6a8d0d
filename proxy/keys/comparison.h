// Comparison: finds out whether a copy of a whole key range equals the cluster's. It asks for one part
// after another (proof.h), so that no call keeps a member busy.
//
//   Method    At which revision     Costs             Finds
//   kChanges  the cluster's latest  what has changed  an event that the copy's watch has lost
//   kDigest   the copy's            next to nothing   another history, if the member is Gatehouse
//   kValues   the copy's            the whole range   another history
//
// With kChanges, a part may show changes that the copy lacks. The verdict then waits until the watch
// has delivered them or has reached that revision. Without progress notifications it may do neither,
// so a difference also counts once the watch has stayed silent for kSilenceMs.
//
// Thread: the executor's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/unique_function.h"
#include "common/env/executor.h"
#include "common/rpc/client.h"
#include "etcd/range_proof.h"
#include "proxy/keys/tree.h"

namespace gatehouse::keys {

// A copy as of one revision.
struct Version {
  Tree tree;
  int64_t revision = 0;
};

class Comparison {
 public:
  static constexpr uint64_t kSilenceMs = 20'000;
  // A process that was suspended meanwhile has not heard that silence.
  static constexpr uint32_t kSilentTicks = 3;
  static constexpr int kMaxPartAttempts = 3;

  enum class Method : uint8_t { kChanges, kDigest, kValues };
  enum class Outcome : uint8_t {
    kSame,
    kDifferent,  // or the member has no such revision yet, or sends no digest
    kCompacted,
    kRefused,    // for the credentials
    kUndecided,  // it may succeed later
  };

  // Sends a RangeRequest to the cluster that the copy is meant to follow.
  using Read = UniqueFunction<std::unique_ptr<rpc::ClientCall>(
      rpc::CallOptions options, std::string_view request, rpc::UnaryDone done)>;

  class Owner {
   public:
    // Once, from a later turn. It may destroy the comparison.
    virtual void on_compared(Outcome outcome) = 0;
    // A member has sent a part. Returns false if the header alone shows a difference.
    virtual bool accepts_part(const etcd::ResponseHeader& /*header*/) { return true; }
    // For kChanges: the latest version that is not beyond `revision`, if that is still known.
    virtual std::optional<Version> version_up_to(int64_t /*revision*/) { return std::nullopt; }
    // For kChanges: the copy should get to this revision, even if it has no event there.
    virtual void want(int64_t /*revision*/) {}

   protected:
    ~Owner() = default;
  };

  struct Plan {
    Method method = Method::kChanges;
    KeyRange range;
    Version copy;
    int64_t since = 0;  // for kChanges: the copy is complete up to here (proof.h)
  };

  // The executor and the owner outlive it.
  Comparison(env::Executor& executor, Owner& owner, Read read, Plan plan);

  // --- For kChanges.
  // The watch has received something.
  void on_watch_active() { silent_ticks_ = 0; }
  // The copy has reached this revision.
  void on_advanced(int64_t revision);
  // Call it about once a second. `silence_counts`: the watch is open, and may report no progress.
  void on_tick(bool silence_counts);

  // After kSame: the cluster's revision for the first part, and the copy's.
  int64_t cluster_revision() const { return cluster_revision_; }
  int64_t copy_revision() const { return copy_revision_; }

 private:
  KeyRange part() const { return {part_key_, part_end_}; }
  etcd::ProofQuery changes_query() const;
  void ask_part();
  void on_response(const Status& status, std::string_view response);
  void on_failure(const Status& why);
  // Nothing if it has to wait for the watch.
  std::optional<Outcome> judge_changes(const etcd::Proof& proof);
  void judge_part();

  env::Executor& executor_;
  Owner& owner_;
  Read read_;
  const Method method_;
  const std::string end_;
  const int64_t since_;
  Version copy_;
  int64_t cluster_revision_ = 0;
  int64_t copy_revision_ = 0;

  std::string part_key_;
  std::string part_end_;
  int attempts_ = 0;
  std::unique_ptr<rpc::ClientCall> call_;
  std::string response_;
  std::optional<etcd::Proof> proof_;  // refers to `response_`, until the part has been judged
  uint32_t silent_ticks_ = 0;
  uint64_t silent_since_ms_ = 0;
  env::Timer timer_{executor_, [this] { judge_part(); }};
};

}  // namespace gatehouse::keys
