#include "member/watch/group.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "member/backend/cache_only.h"
#include "member/watch/stream.h"

namespace gatehouse::watch {

WatchGroup::WatchGroup(env::Executor& executor, WatchFeed& feed, const mvcc::Store& store,
                       WatchGroupOptions options)
    : executor_(executor),
      feed_(feed),
      store_(store),
      options_(std::move(options)),
      metrics_(options_.metrics != nullptr ? *options_.metrics : WatchMetrics()),
      link_(feed.attach(executor, *this)),
      synced_(std::make_unique<etcd::WatchIndex>()),
      compacted_(
          executor, [this](int64_t first, int64_t last) { return needs_history(first, last); },
          options_.limit_pin),
      pass_(options_),
      step_timer_(executor, [this] { step(); }) {}

WatchGroup::~WatchGroup() {
  CHECK(watchers_ == 0);
  for (const auto& batch : batches_) link_->queued_bytes.fetch_sub(batch->bytes);
  feed_.detach(link_);
}

int64_t WatchGroup::store_revision() const { return store_.view()->revision(); }

int64_t WatchGroup::progress_of(const Watcher& watcher) const {
  if (synced(watcher)) return known_;
  for (const auto& [next, cohort] : cohorts_) {
    if (watcher.index == cohort.get()) return std::max(watcher.next, next) - 1;
  }
  return watcher.next - 1;
}

int64_t WatchGroup::add(Watcher& watcher) {
  if (watchers_ == 0) {
    // In this order: watch_feed.h says why.
    feed_.listen(*link_, true);
    known_ = store_revision();
  }
  ++watchers_;
  metrics_.watchers.add();
  const std::shared_ptr<const mvcc::View> current = store_.view();
  const int64_t revision = current->revision();
  watcher.next = watcher.start > 0 ? watcher.start : revision + 1;
  watcher.last_sent = watcher.next - 1;
  if (watcher.next > known_) {
    synced_->add(watcher);
  } else {
    watcher.too_old = watcher.next < current->compacted();
    metrics_.slow_watchers.add();
    Index& cohort = cohorts_[watcher.next];
    if (cohort == nullptr) cohort = std::make_unique<etcd::WatchIndex>();
    cohort->add(watcher);
    want_step();
  }
  return revision;
}

void WatchGroup::remove(Watcher& watcher) {
  if (!synced(watcher)) metrics_.slow_watchers.sub();
  if (watcher.index != nullptr) {
    watcher.index->remove(watcher);
  } else {
    forget_parked(watcher);
  }
  metrics_.watchers.sub();
  if (--watchers_ == 0) {
    feed_.listen(*link_, false);
    known_ = 0;
    cohorts_.clear();
  }
}

void WatchGroup::forget_parked(const Watcher& watcher) {
  const auto found = parked_at_.find(watcher.next);
  CHECK(found != parked_at_.end());
  if (--found->second == 0) parked_at_.erase(found);
}

void WatchGroup::unpark(Watcher& watcher) {
  forget_parked(watcher);
  if (watcher.next > known_) {
    synced_->add(watcher);
    metrics_.slow_watchers.sub();
    return;
  }
  Index& cohort = cohorts_[watcher.next];
  if (cohort == nullptr) cohort = std::make_unique<etcd::WatchIndex>();
  cohort->add(watcher);
  want_step();
}

void WatchGroup::resume_later(WatchStream& stream) {
  if (std::find(resuming_.begin(), resuming_.end(), &stream) == resuming_.end()) {
    resuming_.push_back(&stream);
  }
  want_step();
}

void WatchGroup::await(WatchStream& stream, int64_t revision) {
  waiting_.push_back({&stream, revision});
}

void WatchGroup::forget(WatchStream& stream) {
  resuming_.remove(&stream);
  waiting_.erase(std::remove_if(waiting_.begin(), waiting_.end(),
                                [&](const Waiting& w) { return w.stream == &stream; }),
                 waiting_.end());
}

// ---- live

void WatchGroup::on_batch(std::shared_ptr<const WatchFeed::Batch> batch) {
  batches_.push_back(std::move(batch));
  executor_.at_turn_end(*this);
}

void WatchGroup::on_turn_end() {
  const auto batches = std::exchange(batches_, {});
  if (before_events_) before_events_();
  if (watchers_ > 0) {
    const uint64_t begun = executor_.now_us();
    const uint64_t events_before = pass_.sent_events();
    for (const auto& batch : batches) deliver_live(*batch);
    flush_live();
    if (const uint64_t events = pass_.sent_events() - events_before; events > 0) {
      const double seconds = static_cast<double>(executor_.now_us() - begun) / 1e6;
      metrics_.send_events.observe(seconds);
      metrics_.send_per_event.observe(seconds / static_cast<double>(events));
    }
    tell_waiting();
  }
  for (const auto& batch : batches) link_->queued_bytes.fetch_sub(batch->bytes);
}

void WatchGroup::deliver_live(const WatchFeed::Batch& batch) {
  if (batch.last <= known_) return;
  if (!cohorts_.empty()) live_bytes_ += batch.bytes;
  if (batch.base > known_) {
    flush_live();
    all_fall_behind(batch.last);
    return;
  }
  int64_t revision = 0;
  for (const mvcc::Change& change : batch.changes) {
    if (change.revision.main <= known_) continue;
    if (change.whole_revision()) {
      flush_live();
      revision = change.revision.main;
      const std::optional<bool> intact = backend::if_cached([&] {
        return batch.view->history(revision, revision, [&](const mvcc::View::Row& row) {
          pass_.add(*synced_, row);
          return true;
        });
      });
      if (!intact.value_or(false)) {
        // Catching up loads the missing pages, or cancels the watchers that the damage affects.
        pass_.discard();
        known_ = revision - 1;
        return all_fall_behind(batch.last);
      }
      flush_live(batch.view);
      continue;
    }
    if (change.revision.main != revision && pass_.bytes() >= kPassBytes) flush_live();
    revision = change.revision.main;
    pass_.add(*synced_, change);
  }
  known_ = batch.last;
}

void WatchGroup::flush_live(const std::shared_ptr<const mvcc::View>& view) {
  const size_t parked = pass_.deliver(*synced_, 0, [&] { return view ? view : store_.view(); });
  metrics_.slow_watchers.add(static_cast<int64_t>(parked));
}

void WatchGroup::all_fall_behind(int64_t known) {
  metrics_.slow_watchers.add(static_cast<int64_t>(synced_->size()));
  Index cohort = std::exchange(synced_, std::make_unique<etcd::WatchIndex>());
  const int64_t next = known_ + 1;
  known_ = known;
  if (!cohort->empty()) settle(next, std::move(cohort));
}

void WatchGroup::tell_waiting() {
  for (size_t i = 0; i < waiting_.size();) {
    if (waiting_[i].revision > known_) {
      ++i;
      continue;
    }
    WatchStream* const stream = waiting_[i].stream;
    waiting_[i] = waiting_.back();
    waiting_.pop_back();
    stream->on_progress_due();
  }
}

}  // namespace gatehouse::watch
