#include "member/watch/pass.h"

#include <algorithm>
#include <utility>

#include "common/base/prefetch.h"
#include "member/watch/group.h"
#include "member/watch/stream.h"

namespace gatehouse::watch {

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

void WatchPass::deliver(etcd::WatchIndex& index, int64_t header_revision, ViewSource view) {
  constexpr size_t kAhead = 8;  // watchers: thousands of them are in no cache
  if (events_.empty()) return;
  etcd::ResponseHeader header = options_.identity;
  header.raft_term = options_.term();
  view_source_ = std::move(view);
  const uint64_t sent_before = sent_events_;
  for (etcd::Interest* interest : touched_) {
    for (const etcd::Interest::Shaped& shaped : interest->shapes) {
      encode(*interest, shaped.shape);
      if (frames_.empty()) continue;
      header.revision = header_revision != 0 ? header_revision : frames_.last_revision();
      frames_.set_header(header);
      for (size_t i = 0; i < shaped.watchers.size(); ++i) {
        if (i + kAhead < shaped.watchers.size()) {
          prefetch_lines(&static_cast<Watcher*>(shaped.watchers[i + kAhead])->stream,
                         2 * kCacheLineBytes);
        }
        auto* const watcher = static_cast<Watcher*>(shaped.watchers[i]);
        if (watcher->next > frames_.last_revision()) continue;
        if (watcher->stream->can_send()) {
          send(*watcher);
        } else {
          watcher->next = std::max(watcher->next, frames_.first_revision());
          stalled_.push_back(watcher);
        }
      }
    }
    interest->events.clear();
  }
  // Only now: an interest goes with its last watcher.
  for (Watcher* watcher : stalled_) {
    index.remove(*watcher);
    watcher->stream->park(*watcher);
  }
  if (options_.metrics != nullptr) options_.metrics->events.add(sent_events_ - sent_before);
  stalled_.clear();
  touched_.clear();
  events_.clear();
  records_.clear();
  bytes_ = 0;
  view_.reset();
  view_source_ = nullptr;
}

void WatchPass::encode(const etcd::Interest& interest, const etcd::WatchShape& shape) {
  frames_.clear();
  for (const uint32_t number : interest.events) {
    WatchEvent& event = events_[number];
    if (shape.drops(event.deleted)) continue;
    if (shape.prev_kv && !event.previous_known) look_up_previous(event);
    frames_.append({.revision = event.revision,
                    .deleted = event.deleted,
                    .pair = event.record,
                    .previous = shape.prev_kv ? event.previous : std::string_view()});
  }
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
