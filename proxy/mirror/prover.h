// Prover: finds out whether a mirror's watch has lost an event, by comparing the mirror with what has
// changed in the cluster (keys/comparison.h). It does so soon after the watch has had to catch up,
// which is when etcd has lost events, and periodically (keys/pacing.h) unless the cluster's revision
// has stood still. After a reader's proof has been inconclusive, it compares that range.
//
// Thread: the upstream's loop.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "common/base/unique_function.h"
#include "proxy/keys/comparison.h"
#include "proxy/mirror/feed_context.h"
#include "proxy/mirror/mirror.h"

namespace gatehouse::mirror {

// Calls for a comparison of the mirror, which count toward its cost. `max_connection` is that of
// upstream::CallKind. The mirror and the upstream outlive them.
keys::Comparison::Read reads_for(Mirror& mirror, upstream::Upstream& upstream, Caller caller,
                                 uint64_t max_connection);

class Prover final : private keys::Comparison::Owner {
 public:
  static constexpr uint64_t kRetryMs = 10'000;

  // For a mirror that has just been listed. Both outlive it. `on_lost_event` may destroy it.
  Prover(Mirror& mirror, FeedContext& context, UniqueFunction<void()> on_lost_event);

  // A member that is at this revision has accepted the watch.
  void on_watch_created(int64_t revision);
  // The watch has received something.
  void on_watch_active();
  // The store has published it.
  void on_published();
  // The feed's check has just found the cluster at this revision. Connections up to `max_connection` lead to
  // the mirror's history.
  void on_checked(int64_t revision, uint64_t max_connection);

 private:
  uint64_t now_ms() const { return context_.upstream.executor().now_ms(); }
  void rest();
  void compare(uint64_t max_connection);

  // keys::Comparison::Owner
  void on_compared(keys::Comparison::Outcome outcome) override;
  std::optional<keys::Version> version_up_to(int64_t revision) override;
  void want(int64_t revision) override { mirror_.want(revision); }

  Mirror& mirror_;
  FeedContext& context_;
  UniqueFunction<void()> on_lost_event_;
  int64_t proven_revision_;
  // The store's revision at that proof. A late event can still spoil a store that was behind.
  int64_t proven_store_revision_;
  uint64_t due_ms_ = 0;     // of the next proof of the whole mirror
  uint64_t proven_ms_ = 0;  // when the last proof ended

  // The proof in progress.
  std::optional<keys::Comparison> comparison_;
  std::shared_ptr<const View> view_;
  Mirror::Range range_;
  bool wanted_ = false;  // a reader had asked for it when it began
};

}  // namespace gatehouse::mirror
