// WatchSequencer's progress notifications. The steps are described in its header.
#include <algorithm>

#include "proxy/api/watch_sequencer.h"

namespace gatehouse::proxy::api {

mirror::Mirror* WatchSequencer::any_mirror() const {
  for (const auto& [id, slot] : slots_) {
    if (slot.watcher) return slot.mirror;
  }
  return nullptr;
}

// A notification below this revision would move some watcher's resume point backwards.
int64_t WatchSequencer::highest_seen() const {
  int64_t highest = 0;
  for (const auto& [id, slot] : slots_) {
    highest = std::max(highest, slot.last_seen());
    // Older releases of etcd answer although a watcher starts in the future.
    if (has_mirrored() || members_.reliable()) highest = std::max(highest, slot.request.start);
  }
  return highest;
}

// ---- Step 1

void WatchSequencer::begin_progress() {
  // Releases differ in whether they answer on a stream without watchers.
  if (slots_.empty()) return members_.ask_progress();
  if (!has_mirrored()) return enqueue(0);
  ++unprobed_;
  if (!probe_.waiting()) probe();
}

void WatchSequencer::probe() {
  probing_ = std::exchange(unprobed_, 0);
  reader_.wait_current(*any_mirror(), probe_);
}

void WatchSequencer::on_probed() {
  const int64_t revision = probe_.awaited_revision();
  bool future = false;
  for (const auto& [id, slot] : slots_) {
    if (slot.watcher && !slot.mirror->has_events_up_to(revision)) slot.mirror->want(revision);
    future = future || slot.request.start > revision;
  }
  if (revision != 0 && !future) {
    enqueue(revision, probing_);
  } else if (revision == 0 && has_forwarded()) {
    enqueue(0, probing_);  // the probe has failed, or its mirror is gone
  }
  if (open_ && unprobed_ > 0 && !probe_.waiting()) {
    has_mirrored() ? probe() : enqueue(0, std::exchange(unprobed_, 0));
  }
  host_.on_ready();
}

void WatchSequencer::enqueue(int64_t minimum, size_t count) {
  if (requests_.size() == kMaxRequests) requests_.pop_back();
  requests_.push_back({minimum, reader_.executor().now_ms() + kRequestMs, count});
  if (!retry_timer_.armed()) retry_timer_.arm(kRetryMs);
  if (has_forwarded()) members_.ask_progress();
  advance();
}

// ---- Step 2

void WatchSequencer::on_member_progress(int64_t revision, std::string_view response,
                                        bool requested) {
  const bool current =
      members_.delivered(revision) && (requests_.empty() || revision >= requests_.front().minimum);
  const bool exact = current && revision >= highest_seen();
  if (exact && !has_mirrored()) {
    // Without a waiting request, an answer to the proxy's own may have been taken for this one.
    if (requested || !requests_.empty()) notify(revision, response);
  } else if (exact && !requests_.empty()) {
    set_ceiling(revision);
    advance();
  } else if (!requests_.empty()) {
    // Only now are the mirrors held, so that a silent or lagging member does not delay them.
    const bool hold = current && ceiling_ != kHeld;
    if (hold) set_ceiling(kHeld);
    if (!std::exchange(rejected_, true) || hold) members_.repeat_progress();
  }
  move_to_mirrors();
}

void WatchSequencer::on_retry() {
  const uint64_t now_ms = reader_.executor().now_ms();
  const auto expired = [now_ms](const Request& request) { return request.deadline_ms <= now_ms; };
  if (std::erase_if(requests_, expired) > 0) set_ceiling(kNoCeiling);
  if (requests_.empty()) return drop_requests();
  retry_timer_.arm(kRetryMs);
  // A member ignores requests while a watcher is behind, which may be the proxy's doing.
  if (target() == 0 && (rejected_ || requests_.front().minimum != 0 || members_.resuming())) {
    members_.repeat_progress();
  }
  advance();
}

// ---- Step 3

void WatchSequencer::set_ceiling(int64_t ceiling) {
  if (std::exchange(ceiling_, ceiling) == ceiling) return;
  reader_.cancel(lagging_mirror_);
  resume_timer_.arm(0);
}

void WatchSequencer::on_advanced() {
  if (!requests_.empty() && !resume_timer_.armed()) resume_timer_.arm(0);
}

void WatchSequencer::advance() {
  if (requests_.empty()) return;
  if (slots_.empty()) return drop_requests();
  if (target() != 0 && (target() < highest_seen() || !members_.delivered(target()))) {
    // A watcher has been created or has moved since the revision was chosen.
    set_ceiling(kNoCeiling);
    rejected_ = true;
  }
  if (target() == 0) {
    if (has_forwarded()) return;
    if (requests_.back().minimum == 0) {
      // The request went to the member, which feeds no watcher any more.
      drop_requests();
      return begin_progress();
    }
    set_ceiling(std::max(requests_.back().minimum, highest_seen()));
  }
  const int64_t revision = target();
  if (!mirrors_delivered(revision)) return;
  const etcd::ResponseHeader header = has_mirrored() ? any_mirror()->header() : members_.header();
  notify(revision, etcd::encode_control(header, {.revision = revision}));
}

// If they have not, advance() is called again when that may have changed.
bool WatchSequencer::mirrors_delivered(int64_t revision) {
  bool delivered = true;
  for (const auto& [id, slot] : slots_) {
    if (!slot.watcher) continue;
    const mirror::WatchGroup& group = *slot.watcher->group;
    if (slot.mirror->has_events_up_to(revision) && group.known() >= revision) {
      delivered = delivered && group.position(*slot.watcher) >= revision;
      continue;
    }
    delivered = false;
    slot.mirror->want(revision);
    if (!lagging_mirror_.waiting()) reader_.wait_for(*slot.mirror, revision, lagging_mirror_);
  }
  return delivered;
}

void WatchSequencer::notify(int64_t revision, std::string_view response) {
  const size_t count = requests_.empty() ? 1 : requests_.front().count;
  if (!requests_.empty()) requests_.erase(requests_.begin());
  std::erase_if(requests_, [revision](const Request& request) {
    return request.minimum != 0 && request.minimum <= revision;
  });
  rejected_ = false;
  set_ceiling(kNoCeiling);
  if (!stopping_) {
    for (auto& [id, slot] : slots_) slot.seen = revision;
    for (size_t i = 0; i < count; ++i) send(response);
  } else if (requests_.empty() && !probe_.waiting() && unprobed_ == 0) {
    stop();
  }
}

void WatchSequencer::drop_requests() {
  requests_.clear();
  rejected_ = false;
  retry_timer_.cancel();
  set_ceiling(kNoCeiling);
}

// ---- Notifications for one watcher

void WatchSequencer::on_idle(mirror::Watcher& watcher) {
  Slot& slot = slots_.at(watcher.id);
  const int64_t revision = watcher.group->known();
  if (revision < std::max(slot.request.start, slot.seen) || revision > ceiling_) return;
  if (!can_send()) return;
  slot.seen = revision;
  send(etcd::encode_control(slot.mirror->header(), {.watch_id = watcher.id, .revision = revision}));
}

bool WatchSequencer::can_resume_at(int64_t revision) {
  bool current = can_send();
  for (const auto& [id, slot] : slots_) {
    if (!slot.watcher || slot.watcher->group->position(*slot.watcher) >= revision) continue;
    slot.mirror->want(revision);
    current = false;
  }
  return current;
}

// Each watcher gets its own notification, because Node's etcd3 does not apply one for the stream.
// None repeats the revision of an event, because jetcd resumes at that revision and not after it.
void WatchSequencer::send_resume_points() {
  for (const auto& [id, slot] : slots_) {
    const int64_t revision =
        slot.watcher ? slot.watcher->group->position(*slot.watcher) : members_.position(id);
    // The Go client resumes at the revision of the creation, and would get that revision's event.
    const bool at_creation = revision == slot.created_at && revision == slot.last_seen();
    if ((revision <= slot.last_seen() && !at_creation) || revision < slot.request.start) continue;
    send(etcd::encode_control(slot.watcher ? slot.mirror->header() : members_.header(),
                              {.watch_id = id, .revision = revision}));
  }
}

}  // namespace gatehouse::proxy::api
