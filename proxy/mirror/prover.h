// Prover: finds out whether a mirror's watch has lost an event, by proving the whole mirror against the
// cluster (proof.h). It does so soon after the watch has had to catch up, which is when etcd has lost
// events, when a reader's proof has been inconclusive, and every few minutes unless the cluster's
// revision has stood still.
//
// A proof may have to wait for the watch (full_proof.h). Without progress notifications, the store may
// never reach its revision. A difference then counts once the watch has stayed silent for kSilenceMs.
//
// Thread: the upstream's loop.
#pragma once

#include <cstdint>
#include <optional>

#include "common/base/unique_function.h"
#include "proxy/mirror/feed_context.h"
#include "proxy/mirror/full_proof.h"
#include "proxy/mirror/mirror.h"

namespace gatehouse::mirror {

class Prover {
 public:
  // With the silence and a reload, a mirror is right again within five minutes.
  static constexpr uint64_t kMinPeriodMs = 150'000;
  static constexpr uint64_t kMaxPeriodMs = 240'000;
  static constexpr uint64_t kSilenceMs = 20'000;
  // A proxy that was suspended meanwhile has not heard that silence.
  static constexpr uint32_t kSilentChecks = 3;
  static constexpr uint64_t kRetryMs = 10'000;

  // For a mirror that has just been listed. Both outlive it. `on_lost_event` may destroy it.
  Prover(Mirror& mirror, FeedContext& context, UniqueFunction<void()> on_lost_event);

  // A member that is at this revision has accepted the watch.
  void on_watch_created(int64_t revision);
  // The watch has received something.
  void on_watch_active() { silent_checks_ = 0; }
  // The store has published it.
  void on_published();
  // The feed's check has just found the cluster at this revision. Connections up to `max_connection` lead to
  // the mirror's history.
  void on_checked(int64_t revision, uint64_t max_connection);

 private:
  uint64_t now_ms() const { return context_.upstream.executor().now_ms(); }
  void rest();
  void await_watch();
  void report();
  void on_outcome(FullProof::Outcome outcome);

  Mirror& mirror_;
  FeedContext& context_;
  UniqueFunction<void()> on_lost_event_;
  int64_t proven_revision_;
  // The store's revision at that proof. A late event can still spoil a store that was behind.
  int64_t proven_store_revision_;
  uint64_t attempt_ms_ = 0;  // the earliest time for the next proof
  uint64_t proven_ms_ = 0;   // when the last proof ended
  uint32_t silent_checks_ = 0;
  uint64_t silent_since_ms_ = 0;
  std::optional<FullProof> proof_;
};

}  // namespace gatehouse::mirror
