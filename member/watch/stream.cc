#include "member/watch/stream.h"

#include <algorithm>
#include <utility>

#include "common/base/limit.h"
#include "common/base/standing_memory.h"
#include "etcd/errors.h"

namespace gatehouse::watch {
namespace {

constexpr uint64_t kMinProgressIntervalMs = 100;

constexpr std::string_view kEmptyRangeReason = "mvcc: watcher range is empty";
constexpr std::string_view kDuplicateReason =
    "mvcc: duplicate watch ID provided on the WatchStream";
constexpr std::string_view kTooManyReason = "too many watchers on one stream";

// What a watcher takes in the group's index. The limit of a stream leaves it out.
constexpr size_t kIndexBytes = 256;

size_t bytes_of(const etcd::WatchedRange& range) {
  return WatchStream::kWatcherBytes + kIndexBytes + range.key.size() + range.end.size();
}

}  // namespace

WatchStream::WatchStream(WatchGroup& group, WatchSink& sink) : group_(group), sink_(sink) {
  if (group_.options().metrics != nullptr) group_.options().metrics->streams.add();
}

WatchStream::~WatchStream() {
  group_.forget(*this);
  for (auto& [id, watcher] : watchers_) group_.remove(*watcher);
  if (group_.options().metrics != nullptr) group_.options().metrics->streams.sub();
}

void WatchStream::send_control(const etcd::ControlFrame& frame) {
  etcd::ResponseHeader header = group_.options().identity;
  header.raft_term = group_.options().term();
  send(etcd::encode_control(header, frame));
}

void WatchStream::send(std::unique_ptr<LargeRevision> revision) {
  if (outbox_ == nullptr) {
    outbox_ = std::make_unique<Outbox>(group_, sink_, [this] {
      on_can_send();
      sink_.on_streamed();
    });
  }
  outbox_->push(std::move(revision));
}

void WatchStream::create(WatchRequest request) {
  auto range = std::make_shared<etcd::WatchedRange>();
  range->key = std::move(request.key);
  range->end = std::move(request.end);
  if (request.start < 0) return refuse(etcd::errors::kCompacted.text);
  if (range->view().empty()) return refuse(kEmptyRangeReason);
  const size_t bytes = bytes_of(*range);
  if (memory_.bytes() + bytes > kMaxWatcherBytes + (watchers_.size() + 1) * kIndexBytes) {
    count_reached(Limit::kWatchers);
    return refuse(kTooManyReason);
  }
  if (!client_memory::fits_below(client_memory::mark_for_watcher(bytes, watchers_.size()), bytes)) {
    count_reached(Limit::kWatchers);
    return refuse(etcd::kNoMemoryForWatcher);
  }
  if (request.watch_id == 0) {
    while (watchers_.contains(next_id_)) ++next_id_;
    request.watch_id = next_id_++;
  } else if (watchers_.contains(request.watch_id)) {
    return refuse(kDuplicateReason);
  }

  auto made = std::make_unique<Watcher>();
  made->stream = this;
  made->id = request.watch_id;
  made->start = request.start;
  memory_.set(memory_.bytes() + bytes);
  made->range = std::move(range);
  made->shape = request.shape;
  made->fragment = request.fragment;
  made->progress_notify = request.progress_notify;
  Watcher& watcher = *made;
  watchers_.emplace(watcher.id, std::move(made));
  const int64_t revision = group_.add(watcher);
  if (watcher.progress_notify && !progress_timer_) {
    progress_timer_.emplace(group_.executor(), [this] { progress_tick(); });
    arm_progress();
  }
  send_control({.watch_id = watcher.id, .revision = revision, .created = true});
}

void WatchStream::refuse(std::string_view reason) {
  send_control(
      {.revision = group_.store_revision(), .created = true, .canceled = true, .reason = reason});
}

void WatchStream::cancel(int64_t watch_id) {
  const auto found = watchers_.find(watch_id);
  if (found == watchers_.end()) return;
  drop(*found->second);
  const int64_t revision = group_.store_revision();
  send_control({.watch_id = watch_id, .revision = revision, .canceled = true});
}

void WatchStream::cancel_compacted(Watcher& watcher, int64_t compacted) {
  const int64_t id = watcher.id;
  drop(watcher);
  // As etcd: no reason, and a header without revision.
  send_control({.watch_id = id, .canceled = true, .compact_revision = compacted});
}

void WatchStream::cancel_damaged(Watcher& watcher) {
  const int64_t id = watcher.id;
  drop(watcher);
  sink_.on_damage();
  const Status damage = backend::damage_error("the next events of this watch cannot be read");
  send_control({.watch_id = id, .canceled = true, .reason = damage.message()});
}

void WatchStream::drop(Watcher& watcher) {
  if (watcher.index == nullptr) parked_.erase(watcher);
  group_.remove(watcher);
  memory_.set(memory_.bytes() - bytes_of(*watcher.range));
  watchers_.erase(watcher.id);
  if (watchers_.empty()) {
    group_.forget(*this);
    progress_awaited_ = false;
  }
}

// ---- a client that takes no more

void WatchStream::park(Watcher& watcher) {
  parked_.push_back(watcher);
  group_.on_parked(watcher);
}

bool WatchStream::resume(size_t limit) {
  for (; limit > 0 && !parked_.empty(); --limit) {
    Watcher& watcher = parked_.front();
    parked_.erase(watcher);
    group_.unpark(watcher);
  }
  return !parked_.empty();
}

void WatchStream::on_can_send() {
  if (streaming()) return outbox_->resume();
  if (!parked_.empty()) group_.resume_later(*this);
}

void WatchStream::resume_soon() {
  constexpr uint64_t kRetryMs = 50;
  if (!resume_timer_)
    resume_timer_ = std::make_unique<env::Timer>(group_.executor(), [this] { on_can_send(); });
  if (!resume_timer_->armed()) resume_timer_->arm(kRetryMs);
}

// ---- progress

void WatchStream::request_progress() {
  if (watchers_.empty() || progress_awaited_) return;
  const int64_t revision = group_.store_revision();
  if (revision > group_.known_revision()) {
    progress_awaited_ = true;
    group_.await(*this, revision);
    return;
  }
  on_progress_due();
}

void WatchStream::on_progress_due() {
  progress_awaited_ = false;
  const int64_t revision = group_.known_revision();
  const bool all = std::all_of(watchers_.begin(), watchers_.end(), [&](const auto& entry) {
    return group_.synced(*entry.second) && entry.second->start <= revision;
  });
  if (watchers_.empty() || !all) return;
  send_control({.revision = revision});
}

void WatchStream::send_final_progress() {
  // One notification per watcher, because Node's etcd3 throws on watch ID -1.
  for (const auto& [id, watcher] : watchers_) {
    // Older Go clients resume at a notification's revision, and would repeat an event there.
    const int64_t revision = group_.progress_of(*watcher);
    if (revision > watcher->last_sent) send_control({.watch_id = id, .revision = revision});
  }
}

void WatchStream::arm_progress() {
  const WatchGroupOptions& options = group_.options();
  const uint64_t interval = std::max(options.progress_interval_ms, kMinProgressIntervalMs);
  progress_timer_->arm(interval + options.entropy->below(interval / 10));
}

void WatchStream::progress_tick() {
  const uint64_t begun = group_.executor().now_us();
  const int64_t revision = group_.known_revision();
  for (auto& [id, watcher] : watchers_) {
    if (!watcher->progress_notify || std::exchange(watcher->got_events, false)) continue;
    if (!group_.synced(*watcher) || watcher->start > revision || !can_send()) continue;
    send_control({.watch_id = id, .revision = revision});
  }
  if (const WatchMetrics* const metrics = group_.options().metrics; metrics != nullptr) {
    metrics->send_progress.observe(static_cast<double>(group_.executor().now_us() - begun) / 1e6);
  }
  arm_progress();
}

}  // namespace gatehouse::watch
