#include "proxy/api/watch_sequencer.h"

#include <algorithm>

#include "common/base/check.h"
#include "common/base/standing_memory.h"
#include "etcd/errors.h"
#include "etcd/gateway/peer.h"
#include "etcd/go_client.h"

namespace gatehouse::proxy::api {
namespace {

mirror::Demand::Use use_of(const WatchCreate& request, bool resumes) {
  using enum mirror::Demand::Use;
  if (request.filtered()) return kNone;  // a mirror would receive the events that the filter drops
  return resumes ? kResumingWatch : kWatch;
}

}  // namespace

WatchSequencer::WatchSequencer(Host& host, rpc::ServerCall& call, mirror::Reader& reader,
                               upstream::Upstream& upstream, UpstreamLimits limits)
    : host_(host),
      call_(call),
      reader_(reader),
      output_(call, [this] { resume(); }),
      members_(*this, call, output_, upstream, reader.metrics(), limits) {
  constexpr size_t kStreamBytes = 6144;  // with a member's stream
  stream_memory_.set(kStreamBytes);
}

// The range is kept by the stream, and again by the mirror's index or for the member's stream.
size_t WatchSequencer::watcher_bytes(const WatchCreate& request) {
  constexpr size_t kFixedBytes = 704;
  return kFixedBytes + 4 * (request.key.size() + request.range_end.size());
}

bool WatchSequencer::has_memory_for(const WatchCreate& request) const {
  const size_t bytes = watcher_bytes(request);
  const size_t watchers = slots_.size() + queue_.size();
  return client_memory::fits_below(client_memory::mark_for_watcher(bytes, watchers), bytes);
}

int64_t WatchSequencer::Slot::last_seen() const {
  return watcher ? std::max(seen, watcher->sent) : seen;
}

bool WatchSequencer::ready() const {
  const bool room =
      queue_.size() + unprobed_ < kMaxQueued && queue_memory_.bytes() < kMaxQueuedBytes;
  return open_ && room && can_send() && members_.can_send();
}

bool WatchSequencer::is_fed_by(const mirror::Mirror& mirror) const {
  return std::ranges::any_of(slots_,
                             [&](const auto& each) { return each.second.mirror == &mirror; });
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

// The client may now read another key that the same transaction has written.
void WatchSequencer::on_events(int64_t revision) {
  if (std::exchange(last_event_, revision) == revision) return;
  reader_.raise_floor(gateway::session_of(call_.peer()), revision);
  if (!gateway::is_rest(call_.peer())) return;
  // Its read comes over another connection, which may belong to another loop.
  const std::shared_ptr<const mirror::MirrorList> mirrors = reader_.mirrors().list();
  for (const auto& mirror : *mirrors) mirror->rest_floor.note(revision);
}

// ---- Creation and cancellation

void WatchSequencer::forward(const WatchCreate& request) {
  const size_t bytes = watcher_bytes(request) + request.bytes.size();
  queue_.push_back({.kind = Queued::Kind::kForwarded, .bytes = bytes});
  queue_memory_.set(queue_memory_.bytes() + bytes);
  members_.create(request);
}

void WatchSequencer::submit(const Queued& request) {
  queue_.empty() ? run(request, /*was_queued=*/false) : queue_.push_back(request);
}

void WatchSequencer::run(const Queued& request, bool was_queued) {
  if (request.kind == Queued::Kind::kCancel) return remove(request.id, was_queued);
  if (request.kind == Queued::Kind::kProgress) return begin_progress();
  CHECK(request.kind == Queued::Kind::kRefusal);
  send(etcd::encode_control({}, {.revision = host_.floor(),
                                 .created = true,
                                 .canceled = true,
                                 .reason = etcd::kNoMemoryForWatcher}));
}

void WatchSequencer::on_member_answered(std::optional<int64_t> id) {
  CHECK(!queue_.empty() && queue_.front().kind == Queued::Kind::kForwarded);
  queue_memory_.set(queue_memory_.bytes() - queue_.front().bytes);
  queue_.pop_front();
  if (id) move_to_mirror(*id, slots_.at(*id));
  while (!queue_.empty() && queue_.front().kind != Queued::Kind::kForwarded) {
    const Queued request = queue_.front();
    queue_.pop_front();
    run(request, /*was_queued=*/true);
  }
  host_.on_ready();
}

// IDs are assigned only now, because a refused request uses up none.
std::optional<int64_t> WatchSequencer::new_slot(const WatchCreate& request,
                                                const etcd::ResponseHeader& header) {
  int64_t id = request.watch_id;
  if (id == 0) {
    while (has(next_id_)) ++next_id_;
    id = next_id_++;
  } else if (has(id)) {
    send(etcd::encode_control(header,
                              {.revision = header.revision,
                               .created = true,
                               .canceled = true,
                               .reason = "mvcc: duplicate watch ID provided on the WatchStream"}));
    return std::nullopt;
  }
  Slot& slot = slots_[id];
  slot.request = request;
  slot.memory.set(watcher_bytes(request));
  return id;
}

void WatchSequencer::note_created(Slot& slot, int64_t revision) {
  members_.note_accepted();
  if (slot.request.start <= 0) slot.seen = revision;
  if (slot.request.start <= 0 && etcd::is_from_go_client(call_.metadata()))
    slot.created_at = revision;
  if (slot.request.start > revision) drop_requests();
}

void WatchSequencer::add(mirror::WatchGroup& group, const WatchCreate& request, int64_t revision,
                         bool confirmed, const etcd::AccessGrant& grant) {
  CHECK(idle());
  const int64_t reached = group.mirror().store.revision();
  const std::optional<int64_t> id =
      new_slot(request, group.mirror().header(std::max(revision, reached)));
  if (!id) return;
  Slot& slot = slots_.at(*id);
  if (!confirmed) {
    mirror::WatchOwner& stream = *this;
    slot.provisional = std::make_unique<ProvisionalWatch>(stream, provisional_timer_);
  }
  if (request.start == 0 && revision > reached) {
    group.mirror().store.note_watched_from(revision);
    attach(group, slot, *id, revision + 1, grant);
  } else {
    revision = std::max(revision, attach(group, slot, *id, request.start, grant));
  }
  note_created(slot, revision);
  send(etcd::encode_control(slot.mirror->header(),
                            {.watch_id = *id, .revision = revision, .created = true}));
}

// Returns the mirror's revision.
int64_t WatchSequencer::attach(mirror::WatchGroup& group, Slot& slot, int64_t id, int64_t start,
                               const etcd::AccessGrant& grant) {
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
  set_grant(slot, grant);
  ++mirrored_;
  return group.add(watcher);
}

std::optional<int64_t> WatchSequencer::on_member_created(const WatchCreate& request,
                                                         int64_t revision) {
  const std::optional<int64_t> id = new_slot(request, members_.header());
  if (id) note_created(slots_.at(*id), revision);
  return id;
}

void WatchSequencer::on_member_accepted(const WatchCreate& request) {
  const mirror::KeyRange range{request.key, request.range_end};
  reader_.mirrors().note_forwarded(use_of(request, resumes_), range, 0, reader_.find(range),
                                   call_.metadata(), reader_.executor().now_ms());
}

void WatchSequencer::on_member_cost(const WatchCreate& request, int64_t revision, size_t bytes) {
  if (!reader_.mirrors().options().automatic || request.filtered()) return;
  reader_.mirrors().demand.note_events(use_of(request, resumes_), {request.key, request.range_end},
                                       revision, bytes, reader_.executor().now_ms());
}

void WatchSequencer::remove(int64_t id, bool was_queued) {
  const auto found = slots_.find(id);
  if (found == slots_.end()) return;
  const Slot& slot = found->second;
  if (slot.watcher == nullptr) {
    // For a queued request, the member's answer would follow those to later creations.
    if (was_queued || !members_.accepted(id)) return members_.cancel_now(id);
    queue_.push_back({.kind = Queued::Kind::kForwarded});
    return members_.cancel(id);
  }
  const mirror::Mirror& mirror = *slot.mirror;
  slot.watcher->group->remove(*slot.watcher);
  --mirrored_;
  slots_.erase(found);
  const int64_t revision = std::max(mirror.store.revision(), host_.floor());
  send(etcd::encode_control(mirror.header(),
                            {.watch_id = id, .revision = revision, .canceled = true}));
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
    slot.check.reset();
    const auto mirror = std::exchange(slot.mirror, nullptr);
    members_.take_over(slot.request, id, next, mirror->history_id(), mirror->cluster_id(),
                       mirror->store.revision());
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

void WatchSequencer::move_to_member(Slot& slot) {
  mirror::Watcher& watcher = *slot.watcher;
  if (watcher.group->synced(watcher)) watcher.next = watcher.group->position(watcher) + 1;
  watcher.group->remove(watcher);
  on_left(watcher);
}

void WatchSequencer::move_provisional_watchers() {
  for (auto it = slots_.begin(); it != slots_.end();) {
    Slot& slot = (it++)->second;  // on_left() may erase it
    if (slot.watcher && slot.provisional && slot.provisional->needs_member()) move_to_member(slot);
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
  const etcd::AccessGrant grant = members_.grant();
  if (group == nullptr || !group->admits(grant.version)) return;
  members_.give_up(id);
  slot.provisional.reset();
  if (next != slot.request.start) group->mirror().store.note_watched_from(next - 1);
  attach(*group, slot, id, next, grant);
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
  begin_progress();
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
  queue_.clear();
  queue_memory_.set(0);
  mirrored_ = 0;
  members_.close();
  host_.on_closed();
}

}  // namespace gatehouse::proxy::api
