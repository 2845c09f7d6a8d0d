#include "member/watch/pass.h"

#include <algorithm>
#include <atomic>
#include <utility>

#include "common/base/client_memory.h"
#include "common/base/prefetch.h"
#include "member/watch/group.h"
#include "member/watch/stream.h"

namespace gatehouse::watch {
namespace {

// The size of a pass does not include previous values, which can be far larger.
constexpr size_t kResponseBytes = 4 * WatchGroup::kPassBytes;

// The events of a revision are one message, which exists twice while it is being queued. Event
// loops build large ones in turns, and only when the queues have room.
class BuildingTurn {
 public:
  // Slow clients are canceled until half of client memory is free, so this much will fit.
  static size_t max_bytes() { return client_memory::max_bytes() / 8 * 3; }

  explicit BuildingTurn(size_t bytes) {
    const bool room = bytes <= WatchGroup::kPassBytes ||
                      client_memory::has_room(bytes + client_memory::max_bytes() / 8);
    const bool large = bytes > max_bytes() / 16;
    exclusive_ = room && large && !taken_.exchange(true);
    granted_ = large ? exclusive_ : room;
  }
  ~BuildingTurn() {
    if (exclusive_) taken_ = false;
  }
  BuildingTurn(const BuildingTurn&) = delete;
  BuildingTurn& operator=(const BuildingTurn&) = delete;

  bool granted() const { return granted_; }

 private:
  static inline std::atomic<bool> taken_{false};
  bool exclusive_;
  bool granted_;
};

}  // namespace

WatchPass::WatchPass(const WatchGroupOptions& options) : options_(options) {}

bool WatchPass::match(etcd::WatchIndex& index, std::string_view key) {
  const uint32_t number = static_cast<uint32_t>(events_.size());
  bool any = false;
  index.for_each_match(key, [&](etcd::Interest& interest) {
    if (interest.events.empty()) touched_.push_back(&interest);
    interest.events.push_back(number);
    any = true;
  });
  return any;
}

void WatchPass::add(etcd::WatchIndex& index, const mvcc::Change& change) {
  if (!match(index, change.key())) return;
  WatchEvent& event = events_.emplace_back();
  event.revision = change.revision.main;
  event.deleted = change.deleted;
  event.creation = !change.deleted && change.created == change.revision.main;
  event.key = change.key();
  event.record = change.record;
  bytes_ += change.record.size();
}

void WatchPass::add(etcd::WatchIndex& index, const mvcc::View::Row& row) {
  const RecordParts parts = parse_record(row.record);
  if (!match(index, parts.key)) return;
  const std::string& record = records_.emplace_back(
      row.tombstone ? tombstone_record(parts.key, row.revision.main) : std::string(row.record));
  WatchEvent& event = events_.emplace_back();
  event.revision = row.revision.main;
  event.deleted = row.tombstone;
  event.creation = !row.tombstone && parts.created == row.revision.main;
  event.key = parse_record(record).key;
  event.record = record;
  bytes_ += record.size();
}

size_t WatchPass::deliver(etcd::WatchIndex& index, int64_t header_revision, ViewSource view) {
  if (events_.empty()) return 0;
  etcd::ResponseHeader header = options_.identity;
  header.raft_term = options_.term();
  view_source_ = std::move(view);
  const uint64_t sent_before = sent_events_;
  for (etcd::Interest* interest : touched_) {
    for (const etcd::Interest::Shaped& shaped : interest->shapes) {
      for (size_t next = 0; next < interest->events.size();) {
        const Slice slice = slice_from(*interest, shaped.shape, next);
        next = slice.end;
        header.revision = header_revision != 0 ? header_revision : slice.last_revision;
        if (slice.bytes == 0 || !send_slice(*interest, shaped, slice, header)) break;
      }
    }
    interest->events.clear();
  }
  // Only now: an interest goes with its last watcher.
  for (Watcher* watcher : stalled_) {
    watcher->left_out = false;
    index.remove(*watcher);
    watcher->stream->park(*watcher);
  }
  for (Watcher* watcher : std::exchange(overwhelmed_, {}))
    watcher->stream->cancel_oversized(*watcher);
  for (Watcher* watcher : std::exchange(damaged_, {})) watcher->stream->cancel_damaged(*watcher);
  if (options_.metrics != nullptr) options_.metrics->events.add(sent_events_ - sent_before);
  const size_t parked = stalled_.size();
  stalled_.clear();
  touched_.clear();
  discard();
  view_.reset();
  view_source_ = nullptr;
  return parked;
}

void WatchPass::discard() {
  for (etcd::Interest* interest : touched_) interest->events.clear();
  touched_.clear();
  events_.clear();
  records_.clear();
  bytes_ = 0;
}

bool WatchPass::send_slice(const etcd::Interest& interest, const etcd::Interest::Shaped& shaped,
                           const Slice& slice, const etcd::ResponseHeader& header) {
  constexpr size_t kAhead = 8;  // watchers: thousands of them are in no cache
  const bool oversized = slice.bytes > BuildingTurn::max_bytes();
  const BuildingTurn turn(slice.bytes);
  bool wanted = false;
  for (size_t i = 0; i < shaped.watchers.size(); ++i) {
    if (i + kAhead < shaped.watchers.size()) {
      prefetch_lines(&static_cast<Watcher*>(shaped.watchers[i + kAhead])->stream,
                     2 * kCacheLineBytes);
    }
    auto* const watcher = static_cast<Watcher*>(shaped.watchers[i]);
    if (watcher->left_out) continue;
    if (watcher->next > slice.last_revision) {
      wanted = true;
    } else if (slice.damaged) {
      watcher->left_out = true;
      damaged_.push_back(watcher);
    } else if (oversized) {
      watcher->left_out = true;
      watcher->next = slice.last_revision;
      overwhelmed_.push_back(watcher);
    } else if (turn.granted() && watcher->stream->can_send()) {
      if (frames_.empty()) {
        encode(interest, shaped.shape, slice);
        frames_.set_header(header);
      }
      send(*watcher);
      wanted = true;
    } else {
      watcher->left_out = true;
      watcher->next = std::max(watcher->next, slice.first_revision);
      stalled_.push_back(watcher);
      if (!turn.granted()) watcher->stream->resume_soon();
    }
  }
  frames_.clear();
  return wanted;
}

WatchPass::Slice WatchPass::slice_from(const etcd::Interest& interest,
                                       const etcd::WatchShape& shape, size_t begin) {
  constexpr size_t kFramingBytes = 20;
  Slice slice{.begin = begin, .end = begin};
  for (; slice.end < interest.events.size(); ++slice.end) {
    WatchEvent& event = events_[interest.events[slice.end]];
    if (slice.bytes >= kResponseBytes && event.revision != slice.last_revision) break;
    if (shape.drops(event.deleted)) continue;
    if (shape.prev_kv && !event.previous_known && !look_up_previous(event)) slice.damaged = true;
    if (slice.bytes == 0) slice.first_revision = event.revision;
    slice.last_revision = event.revision;
    slice.bytes +=
        kFramingBytes + event.record.size() + (shape.prev_kv ? event.previous.size() : 0);
  }
  return slice;
}

void WatchPass::encode(const etcd::Interest& interest, const etcd::WatchShape& shape,
                       const Slice& slice) {
  frames_.reserve(slice.bytes);
  for (size_t i = slice.begin; i < slice.end; ++i) {
    const WatchEvent& event = events_[interest.events[i]];
    if (shape.drops(event.deleted)) continue;
    frames_.append({.revision = event.revision,
                    .deleted = event.deleted,
                    .pair = event.record,
                    .previous = shape.prev_kv ? event.previous : std::string_view()});
  }
}

bool WatchPass::look_up_previous(WatchEvent& event) {
  event.previous_known = true;
  const int64_t at = event.revision - 1;
  if (event.creation || at <= 0) return true;
  if (view_ == nullptr) view_ = view_source_();
  if (at < view_->compacted()) return true;
  items_.clear();
  view_->items(event.key, "", at, 1, items_);
  if (items_.empty()) return true;
  const Result<std::string_view> record = view_->record(items_.front());
  if (record.ok()) event.previous = *record;
  event.previous_known = record.ok();
  return record.ok();
}

void WatchPass::send(Watcher& watcher) {
  WatchSink& sink = watcher.stream->sink();
  watcher.got_events = true;
  sent_events_ +=
      watcher.next <= frames_.first_revision() ? frames_.count() : frames_.count_from(watcher.next);
  if (watcher.fragment) {
    frames_.fragments(watcher.id, watcher.next, options_.fragment_bytes,
                      [&](std::string_view piece) { sink.send(piece); });
  } else {
    sink.send(frames_.response(watcher.id, watcher.next));
  }
}

}  // namespace gatehouse::watch
