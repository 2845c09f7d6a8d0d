// WatchSequencer's part in ending the stream once its user may not read what a mirror sends it.
#include <algorithm>

#include "proxy/api/watch_sequencer.h"

namespace gatehouse::proxy::api {

void WatchSequencer::on_access_changed() {
  if (has_mirrored()) review_timer_.arm(0);
}

// A client that asks is another proxy. It must learn of a version before any event that follows it.
void WatchSequencer::announce(const etcd::AccessGrant& grant) {
  const bool news =
      grant.version > announced_.version || grant.oldest_valid > announced_.oldest_valid;
  if (!wants_grants_ || !news) return;
  announced_ = {std::max(grant.version, announced_.version), grant.user,
                std::max(grant.oldest_valid, announced_.oldest_valid)};
  send(etcd::encode_grant_notice(announced_));
}

void WatchSequencer::set_grant(Slot& slot, const etcd::AccessGrant& grant) {
  slot.grant = {grant.version, grant.user};
  slot.watcher->access_version = grant.version;
  const uint64_t oldest_valid = slot.mirror->store.access_version();
  if (oldest_valid == 0) return;
  if (etcd::still_holds(grant.version, oldest_valid)) {
    slot.watcher->access_version = oldest_valid;  // the next announcement causes a check
    announce({std::max(grant.version, oldest_valid), grant.user, oldest_valid});
  } else if (!review_timer_.armed()) {
    review_timer_.arm(kRetryMs);
  }
}

void WatchSequencer::review_access() {
  for (auto it = slots_.begin(); it != slots_.end();) {
    const int64_t id = it->first;
    Slot& slot = (it++)->second;  // on_left() may erase it
    if (!slot.watcher || slot.check) continue;
    mirror::Watcher& watcher = *slot.watcher;
    // After a restore, the versions continue from a lower one.
    if (const uint64_t current = slot.mirror->store.access_version(); current != 0) {
      watcher.access_version = std::min(watcher.access_version, current);
    }
    if (watcher.group->admits(watcher.access_version)) {
      if (watcher.parked) resume_timer_.arm(0);
      continue;
    }
    const std::optional<mirror::Caller> caller =
        reader_.mirrors().lister(*slot.mirror, reader_.executor().now_ms());
    if (!caller || slot.grant.user.empty()) {
      move_to_member(slot);
      continue;
    }
    slot.check = std::make_unique<env::Lifetime>();
    host_.grant_checks().ask(
        *caller, slot.grant, {slot.request.key, slot.request.range_end},
        slot.check->guard([this, id](GrantChecks::Outcome outcome, uint64_t version) {
          on_checked(id, outcome, version);
        }));
  }
}

void WatchSequencer::on_checked(int64_t id, GrantChecks::Outcome outcome, uint64_t version) {
  Slot& slot = slots_.at(id);
  slot.check.reset();
  switch (outcome) {
    case GrantChecks::Outcome::kHolds:
      set_grant(slot, {version, slot.grant.user});
      return resume_timer_.arm(0);
    case GrantChecks::Outcome::kLost:
      send_resume_points();
      return finish(unavailable("gatehouse-proxy: the user's permissions changed; watch again"));
    case GrantChecks::Outcome::kUnanswered:
      if (!review_timer_.armed()) review_timer_.arm(kReviewRetryMs);
      return;
    case GrantChecks::Outcome::kUnanswerable:
      return move_to_member(slot);
  }
}

}  // namespace gatehouse::proxy::api
