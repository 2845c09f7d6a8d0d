#include "member/watch/pass.h"

#include <algorithm>
#include <utility>

#include "common/base/client_memory.h"
#include "common/base/prefetch.h"
#include "member/backend/cache_only.h"
#include "member/watch/group.h"
#include "member/watch/stream.h"

namespace gatehouse::watch {
namespace {

// The size of a pass does not include previous values, which can be far larger.
constexpr size_t kResponseBytes = 4 * WatchGroup::kPassBytes;

// A revision up to this size is encoded once for all its watchers. A larger one is streamed to
// each.
constexpr size_t kMaxBuiltBytes = size_t{4} << 20;

// Slow clients are canceled until half of client memory is free, so a response will fit in the end.
bool exceeds(size_t bytes, size_t limit) {
  return bytes > WatchGroup::kPassBytes && bytes > std::min(limit, client_memory::max_bytes() / 16);
}

bool has_room_to_build(size_t bytes) {
  return bytes <= WatchGroup::kPassBytes ||
         client_memory::has_room(bytes + client_memory::max_bytes() / 8);
}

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
  event.sub = event.last_sub = change.revision.sub;
  event.deleted = change.deleted;
  event.creation = !change.deleted && change.created == change.revision.main;
  event.key = change.key();
  event.record = change.record;
  bytes_ += change.record.size();
}

void WatchPass::add(etcd::WatchIndex& index, const mvcc::View::Row& row) {
  const RecordParts parts = parse_record(row.record);
  if (bytes_ + events_.size() * sizeof(WatchEvent) > kMaxBuiltBytes) {
    return add_placeholders(index, parts.key, row.revision);
  }
  if (!match(index, parts.key)) return;
  const std::string& record = records_.emplace_back(
      row.tombstone ? tombstone_record(parts.key, row.revision.main) : std::string(row.record));
  WatchEvent& event = events_.emplace_back();
  event.revision = row.revision.main;
  event.sub = event.last_sub = row.revision.sub;
  event.deleted = row.tombstone;
  event.creation = !row.tombstone && parts.created == row.revision.main;
  event.key = parse_record(record).key;
  event.record = record;
  bytes_ += record.size();
}

void WatchPass::add_placeholders(etcd::WatchIndex& index, std::string_view key,
                                 mvcc::Revision change) {
  index.for_each_match(key, [&](etcd::Interest& interest) {
    if (interest.events.empty()) {
      touched_.push_back(&interest);
    } else if (WatchEvent& last = events_[interest.events.back()];
               last.placeholder && last.revision == change.main) {
      last.last_sub = change.sub;
      return;
    }
    interest.events.push_back(static_cast<uint32_t>(events_.size()));
    events_.push_back(
        {.revision = change.main, .sub = change.sub, .placeholder = true, .last_sub = change.sub});
  });
}

size_t WatchPass::deliver(etcd::WatchIndex& index, int64_t final_revision, ViewSource source) {
  if (events_.empty()) return 0;
  etcd::ResponseHeader header = options_.identity;
  header.raft_term = options_.term();
  view_source_ = std::move(source);
  const uint64_t sent_before = sent_events_;
  for (etcd::Interest* interest : touched_) {
    for (const etcd::Interest::Shaped& shaped : interest->shapes) {
      for (size_t next = 0; next < interest->events.size();) {
        const Slice slice = slice_from(*interest, shaped.shape, next);
        next = slice.end;
        const bool ends_backlog = final_revision != 0 && next == interest->events.size();
        header.revision = ends_backlog ? final_revision : slice.last_revision;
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
  // If a compaction has overtaken a large revision, its watchers catch up from an earlier view.
  const bool possible =
      slice.large ? view()->compacted() <= slice.last_revision : has_room_to_build(slice.bytes);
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
    } else if (!possible || !watcher->stream->accepts(slice.bytes)) {
      watcher->left_out = true;
      watcher->next = std::max(watcher->next, slice.first_revision);
      stalled_.push_back(watcher);
      if (!possible) watcher->stream->resume_soon();
    } else if (slice.large) {
      send_large(*watcher, slice, header);
      wanted = true;
    } else {
      if (frames_.empty()) {
        encode(interest, shaped.shape, slice);
        frames_.set_header(header);
      }
      send(*watcher);
      wanted = true;
    }
  }
  frames_.clear();
  return wanted;
}

WatchPass::Slice WatchPass::revision_from(const etcd::Interest& interest,
                                          const etcd::WatchShape& shape, size_t begin) {
  constexpr size_t kFramingBytes = 20;
  Slice slice{.begin = begin, .end = begin};
  slice.first_revision = slice.last_revision = events_[interest.events[begin]].revision;
  for (; slice.end < interest.events.size(); ++slice.end) {
    WatchEvent& event = events_[interest.events[slice.end]];
    if (event.revision != slice.last_revision) break;
    if (event.placeholder) slice.large = true;
    if (slice.large || shape.drops(event.deleted)) continue;
    if (shape.prev_kv && !event.previous_known) look_up_previous(event, slice);
    slice.bytes +=
        kFramingBytes + event.record.size() + (shape.prev_kv ? event.previous.size() : 0);
    slice.large |= exceeds(slice.bytes, kMaxBuiltBytes);
  }
  if (slice.large) slice.bytes = sizeof(LargeRevision);
  return slice;
}

WatchPass::Slice WatchPass::slice_from(const etcd::Interest& interest,
                                       const etcd::WatchShape& shape, size_t begin) {
  Slice slice = revision_from(interest, shape, begin);
  while (slice.end < interest.events.size() && !slice.large &&
         !exceeds(slice.bytes, kResponseBytes)) {
    const Slice next = revision_from(interest, shape, slice.end);
    if (slice.bytes == 0) {
      slice = next;
      continue;
    }
    if (next.large) break;
    slice.end = next.end;
    slice.bytes += next.bytes;
    slice.damaged |= next.damaged;
    if (next.bytes > 0) slice.last_revision = next.last_revision;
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

const std::shared_ptr<const mvcc::View>& WatchPass::view() {
  if (view_ == nullptr) view_ = view_source_();
  return view_;
}

void WatchPass::look_up_previous(WatchEvent& event, Slice& slice) {
  if (event.creation) return;
  const mvcc::View& state = *view();
  backend::CacheOnly scope;
  const Result<std::string_view> record = previous_record(state, event.key, event.revision, items_);
  event.previous_known = record.ok();
  if (record.ok()) {
    event.previous = *record;
  } else if (scope.missed()) {
    slice.large = true;
  } else {
    slice.damaged = true;
  }
}

void WatchPass::send(Watcher& watcher) {
  WatchStream& stream = *watcher.stream;
  watcher.got_events = true;
  watcher.last_sent = frames_.last_revision();
  sent_events_ +=
      watcher.next <= frames_.first_revision() ? frames_.count() : frames_.count_from(watcher.next);
  if (watcher.fragment) {
    frames_.fragments(watcher.id, watcher.next, options_.fragment_bytes,
                      [&](std::string_view piece) { stream.send(piece); });
  } else {
    stream.send(frames_.response(watcher.id, watcher.next));
  }
}

void WatchPass::send_large(Watcher& watcher, const Slice& slice, etcd::ResponseHeader header) {
  const std::vector<uint32_t>& numbers = watcher.interest->events;
  // Also while catching up: the REST gateway must know from the start where the response ends.
  header.revision = slice.last_revision;
  watcher.got_events = true;
  watcher.last_sent = slice.last_revision;
  watcher.stream->send(
      std::make_unique<LargeRevision>(options_, watcher, header, events_[numbers[slice.begin]].sub,
                                      events_[numbers[slice.end - 1]].last_sub, view()));
}

}  // namespace gatehouse::watch
