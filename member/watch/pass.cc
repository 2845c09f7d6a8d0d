#include "member/watch/pass.h"

#include <algorithm>
#include <utility>

#include "common/base/client_memory.h"
#include "common/base/prefetch.h"
#include "member/watch/group.h"
#include "member/watch/stream.h"

namespace gatehouse::watch {
namespace {

// The events of a revision are one message, which exists twice while it is being queued.
size_t max_frames_bytes() { return client_memory::max_bytes() / 2; }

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
        next = encode(*interest, shaped.shape, next);
        if (frames_.empty()) continue;
        header.revision = header_revision != 0 ? header_revision : frames_.last_revision();
        frames_.set_header(header);
        if (!send_frames(shaped)) break;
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
  frames_.clear();
  if (options_.metrics != nullptr) options_.metrics->events.add(sent_events_ - sent_before);
  const size_t parked = stalled_.size();
  stalled_.clear();
  touched_.clear();
  events_.clear();
  records_.clear();
  bytes_ = 0;
  view_.reset();
  view_source_ = nullptr;
  return parked;
}

bool WatchPass::send_frames(const etcd::Interest::Shaped& shaped) {
  constexpr size_t kAhead = 8;  // watchers: thousands of them are in no cache
  const bool oversized = frames_.bytes() > max_frames_bytes();
  bool wanted = false;
  for (size_t i = 0; i < shaped.watchers.size(); ++i) {
    if (i + kAhead < shaped.watchers.size()) {
      prefetch_lines(&static_cast<Watcher*>(shaped.watchers[i + kAhead])->stream,
                     2 * kCacheLineBytes);
    }
    auto* const watcher = static_cast<Watcher*>(shaped.watchers[i]);
    if (watcher->left_out) continue;
    if (watcher->next <= frames_.last_revision()) {
      if (!oversized && watcher->stream->can_send()) {
        send(*watcher);
      } else {
        watcher->left_out = true;
        watcher->next =
            oversized ? frames_.last_revision() : std::max(watcher->next, frames_.first_revision());
        (oversized ? overwhelmed_ : stalled_).push_back(watcher);
      }
    }
    wanted = wanted || !watcher->left_out;
  }
  return wanted;
}

size_t WatchPass::encode(const etcd::Interest& interest, const etcd::WatchShape& shape,
                         size_t from) {
  // The size of a pass does not include previous values, which can be far larger.
  constexpr size_t kResponseBytes = 4 * WatchGroup::kPassBytes;
  frames_.clear();
  for (; from < interest.events.size(); ++from) {
    WatchEvent& event = events_[interest.events[from]];
    if (frames_.bytes() >= kResponseBytes && event.revision != frames_.last_revision()) break;
    if (shape.drops(event.deleted) || frames_.bytes() > max_frames_bytes()) continue;
    if (shape.prev_kv && !event.previous_known) look_up_previous(event);
    frames_.append({.revision = event.revision,
                    .deleted = event.deleted,
                    .pair = event.record,
                    .previous = shape.prev_kv ? event.previous : std::string_view()});
  }
  return from;
}

void WatchPass::look_up_previous(WatchEvent& event) {
  event.previous_known = true;
  const int64_t at = event.revision - 1;
  if (event.creation || at <= 0) return;
  if (view_ == nullptr) view_ = view_source_();
  if (at < view_->compacted()) return;
  items_.clear();
  view_->items(event.key, "", at, 1, items_);
  if (!items_.empty()) event.previous = view_->record(items_.front().modified);
}

void WatchPass::send(Watcher& watcher) {
  WatchSink& sink = watcher.stream->sink();
  watcher.got_events = true;
  sent_events_ += watcher.next <= frames_.first_revision() ? frames_.count()
                                                           : frames_.count_from(watcher.next);
  if (watcher.fragment) {
    for (const std::string& piece :
         frames_.fragments(watcher.id, watcher.next, options_.fragment_bytes)) {
      sink.send(piece);
    }
  } else {
    sink.send(frames_.response(watcher.id, watcher.next));
  }
}

}  // namespace gatehouse::watch
