#include "proxy/services/watch_sequencer.h"

#include <algorithm>

#include "etcd/errors.h"

namespace gatehouse::services {

WatchSequencer::WatchSequencer(Host& host, rpc::ServerCall& call, mirror::Reader& reader,
                               upstream::Upstream& upstream, UpstreamLimits limits)
    : host_(host),
      call_(call),
      reader_(reader),
      output_(call, [this] { resume(); }),
      members_(*this, call, output_, upstream, reader.metrics(), limits) {}

// The range is kept by the stream, and again by the mirror's index or for the member's stream.
size_t WatchSequencer::watcher_bytes(const WatchCreate& request) {
  constexpr size_t kFixedBytes = 512;
  return kFixedBytes + 4 * (request.key.size() + request.range_end.size());
}

int64_t WatchSequencer::Slot::last_seen() const {
  return watcher ? std::max(seen, watcher->sent) : seen;
}

bool WatchSequencer::ready() const {
  if (!open_ || probe_.waiting() || target() != 0 || members_.asked()) return false;
  return can_send() && members_.can_send();
}

mirror::Mirror* WatchSequencer::mirror_of(int64_t id) const {
  const auto found = slots_.find(id);
  return found == slots_.end() ? nullptr : found->second.mirror;
}

void WatchSequencer::describe(debug::Part& part) const {
  for (const auto& [id, slot] : slots_) {
    if (!part.item()) continue;
    part.add("client", call_.peer().address).add("can_send", call_.can_send()).add("watch_id", id);
    const mirror::Watcher* const watcher = slot.watcher.get();
    if (watcher == nullptr) {
      part.add("from", "member").add("watch_id_there", members_.member_id(id));
      continue;
    }
    const char* const unsynced = watcher->parked ? "parked" : "behind";
    part.add("from", "mirror")
        .add_key("key", watcher->range->key)
        .add_key("range_end", watcher->range->end)
        .add("state", watcher->group->synced(*watcher) ? "synced" : unsynced)
        .add("next_revision", watcher->group->position(*watcher) + 1);
  }
}

void WatchSequencer::resume() {
  if (!open_) return;
  output_.resume();
  advance();
  members_.on_client_can_send();
  if (!open_ || !can_send()) return;
  for (auto& [id, slot] : slots_) {
    if (slot.watcher && slot.watcher->parked && slot.watcher->next <= ceiling_) {
      slot.watcher->group->unpark(*slot.watcher);
    }
  }
  host_.on_ready();
}

// ---- Creation and cancellation

int64_t WatchSequencer::id_for(const WatchCreate& request) {
  if (request.watch_id != 0) return request.watch_id;
  while (has(next_id_)) ++next_id_;
  return next_id_;
}

// A refused request uses up no ID.
WatchSequencer::Slot& WatchSequencer::new_slot(const WatchCreate& request, int64_t id) {
  if (request.watch_id == 0) ++next_id_;
  Slot& slot = slots_[id];
  slot.request = request;
  slot.memory.set(watcher_bytes(request));
  return slot;
}

void WatchSequencer::note_created(Slot& slot, int64_t revision) {
  members_.note_accepted();
  if (slot.request.start <= 0) slot.seen = revision;
  if (slot.request.start > revision) drop_requests();
}

void WatchSequencer::add(mirror::WatchGroup& group, const WatchCreate& request, int64_t id,
                         bool confirmed) {
  Slot& slot = new_slot(request, id);
  if (!confirmed) {
    mirror::WatchOwner& stream = *this;
    slot.provisional = std::make_unique<ProvisionalWatch>(stream, provisional_timer_);
  }
  const int64_t revision = attach(group, slot, id, request.start);
  note_created(slot, revision);
  send(etcd::encode_control(slot.mirror->header(),
                            {.watch_id = id, .revision = revision, .created = true}));
}

// Returns the mirror's revision.
int64_t WatchSequencer::attach(mirror::WatchGroup& group, Slot& slot, int64_t id, int64_t start) {
  slot.watcher = std::make_unique<mirror::Watcher>();
  slot.mirror = &group.mirror();
  mirror::Watcher& watcher = *slot.watcher;
  watcher.owner = this;
  if (slot.provisional) watcher.owner = slot.provisional.get();
  watcher.id = id;
  watcher.range = std::make_shared<const etcd::WatchedRange>(
      etcd::WatchedRange{slot.request.key, slot.request.range_end});
  watcher.start = start;
  watcher.shape = slot.request.shape;
  watcher.fragment = slot.request.fragment;
  watcher.progress_notify = slot.request.progress_notify;
  ++mirrored_;
  return group.add(watcher);
}

bool WatchSequencer::on_member_created(const WatchCreate& request, int64_t id, int64_t revision) {
  if (has(id)) {
    // The member has accepted a negative start, and would check the ID next.
    refuse_duplicate(request, id);
    return false;
  }
  note_created(new_slot(request, id), revision);
  return true;
}

void WatchSequencer::on_member_accepted(const WatchCreate& request) {
  const mirror::KeyRange range{request.key, request.range_end};
  reader_.mirrors().note_forwarded(mirror::Demand::Use::kWatch, range, reader_.find(range),
                                   call_.metadata(), reader_.executor().now_ms());
}

void WatchSequencer::refuse(std::string_view reason) {
  send(etcd::encode_control(
      {}, {.revision = host_.floor(), .created = true, .canceled = true, .reason = reason}));
}

void WatchSequencer::refuse_duplicate(const WatchCreate& request, int64_t id) {
  const mirror::Mirror* const mirror = mirror_of(id);
  if (mirror == nullptr) return members_.create_again(request, id);
  send(etcd::encode_control(mirror->header(),
                            {.revision = std::max(mirror->store.revision(), host_.floor()),
                             .created = true,
                             .canceled = true,
                             .reason = "mvcc: duplicate watch ID provided on the WatchStream"}));
}

void WatchSequencer::cancel(int64_t id) {
  const auto found = slots_.find(id);
  if (found == slots_.end()) return;
  const Slot& slot = found->second;
  if (slot.watcher == nullptr) return members_.cancel(id);
  const mirror::Mirror& mirror = *slot.mirror;
  slot.watcher->group->remove(*slot.watcher);
  --mirrored_;
  slots_.erase(found);
  send(etcd::encode_control(
      mirror.header(), {.watch_id = id, .revision = mirror.store.revision(), .canceled = true}));
}

// ---- Moves between a mirror and the member

void WatchSequencer::on_left(mirror::Watcher& watcher) {
  const int64_t id = watcher.id;
  const int64_t next = watcher.next;
  Slot& slot = slots_.at(id);
  --mirrored_;
  if (next != 0) {
    slot.seen = slot.last_seen();
    slot.watcher.reset();
    members_.take_over(slot.request, id, next, std::exchange(slot.mirror, nullptr)->history_id());
    return on_advanced();
  }
  const int64_t oldest = slot.mirror->store.oldest();
  send(etcd::encode_control(slot.mirror->header(), {.watch_id = id,
                                                    .canceled = true,
                                                    .compact_revision = oldest + 1,
                                                    .reason = kAnotherCluster}));
  slots_.erase(id);
  drop_requests();  // their revisions may belong to the lost history
}

void WatchSequencer::move_provisional_watchers() {
  for (auto it = slots_.begin(); it != slots_.end();) {
    Slot& slot = (it++)->second;  // on_left() may erase it
    if (!slot.watcher || !slot.provisional || !slot.provisional->needs_member()) continue;
    slot.watcher->group->remove(*slot.watcher);
    on_left(*slot.watcher);
  }
}

void WatchSequencer::on_member_sent(int64_t id, int64_t revision) {
  Slot& slot = slots_.at(id);
  slot.seen = std::max(slot.seen, revision);
  move_to_mirror(id, slot);
}

void WatchSequencer::move_to_mirror(int64_t id, Slot& slot) {
  if (reader_.list().empty() || slot.watcher || !members_.movable(id)) return;
  const int64_t next = members_.position(id) + 1;
  mirror::WatchGroup* const group = host_.group_for(slot.request, next);
  if (group == nullptr) return;
  members_.give_up(id);
  slot.provisional.reset();
  attach(*group, slot, id, next);
  on_advanced();
}

void WatchSequencer::move_to_mirrors() {
  if (!has_forwarded() || reader_.list().empty()) return;
  for (auto& [id, slot] : slots_) move_to_mirror(id, slot);
}

void WatchSequencer::refresh() {
  if (!has_forwarded()) return;
  move_to_mirrors();
  if (requests_.empty()) members_.refresh_positions();
  host_.on_ready();
}

// ---- The end of the stream

void WatchSequencer::prepare_stop() {
  if (slots_.empty()) return stop();
  stopping_ = true;
  request_progress();
}

void WatchSequencer::stop() {
  if (!open_) return;
  send_resume_points();
  finish(etcd::errors::kStopped.status());
}

void WatchSequencer::on_member_finished(const rpc::CallResult& result) {
  if (result.status.message() == must_reopen().message()) send_resume_points();
  finish(result.status, result.trailing);
}

void WatchSequencer::finish(const Status& status, const rpc::Metadata& trailing) {
  close();
  output_.finish(status, trailing);
}

void WatchSequencer::close() {
  if (!std::exchange(open_, false)) return;
  reader_.cancel(probe_);
  drop_requests();
  for (auto& [id, slot] : slots_) {
    if (slot.watcher && slot.watcher->group != nullptr) slot.watcher->group->remove(*slot.watcher);
  }
  slots_.clear();
  mirrored_ = 0;
  members_.close();
  host_.on_closed();
}

}  // namespace gatehouse::services
