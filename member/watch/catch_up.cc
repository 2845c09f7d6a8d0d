// The part of WatchGroup that reads history for watchers that are behind.
#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "member/backend/cache_only.h"
#include "member/watch/group.h"
#include "member/watch/stream.h"

namespace gatehouse::watch {

void WatchGroup::want_step() {
  if (!step_timer_.armed()) step_timer_.arm(0);
}

void WatchGroup::step() {
  if (before_events_) before_events_();
  resume_streams();
  // With one step per turn, watchers would fall further behind whenever turns bring more than that.
  const size_t live_passes = 2 * std::exchange(live_bytes_, 0) / kPassBytes;
  const auto first_ready = [this](int64_t from) {
    return std::find_if(cohorts_.lower_bound(from), cohorts_.end(),
                        [this](const auto& cohort) { return !loading_.contains(cohort.first); });
  };
  for (size_t steps = std::min(1 + live_passes, kMaxStepsPerTurn); steps > 0; --steps) {
    auto next = first_ready(turn_);
    if (next == cohorts_.end()) next = first_ready(0);
    if (next == cohorts_.end()) break;
    const int64_t from = next->first;
    Index cohort = std::move(next->second);
    cohorts_.erase(next);
    catch_up(from, std::move(cohort));
  }
  if (first_ready(0) != cohorts_.end() || !resuming_.empty()) want_step();
}

void WatchGroup::resume_streams() {
  for (auto it = resuming_.begin(); it != resuming_.end();) {
    // Without can_send() its on_can_send() is to come.
    const bool more = (*it)->can_send() && (*it)->resume(kResumedPerStep);
    it = more ? std::next(it) : resuming_.erase(it);
  }
}

void WatchGroup::catch_up(int64_t from, Index cohort) {
  const std::shared_ptr<const mvcc::View> current = store_.view();
  std::shared_ptr<const mvcc::View> view;
  // Even a compaction at `from` removes previous values.
  if (from <= current->compacted()) {
    collect_compactions();
    view = compacted_.find(from);
  }
  // A compaction that was announced meanwhile has nothing that the current view lacks.
  if (view == nullptr || view->compacted() >= current->compacted()) view = current;
  const int64_t to = std::min({from + kStepRevisions - 1, known_, view->revision()});
  take_up_cohorts(from, to, *cohort);
  if (from < current->compacted()) {
    cancel_compacted(*cohort, from, view->compacted(), current->compacted());
    from = std::max(from, view->compacted());
  }
  if (cohort->empty()) return;

  // As far as the bounds let it, in whole revisions.
  int64_t done = to;
  int64_t revision = 0;
  size_t scanned = 0;
  if (from <= to) {
    const auto add = [&](const mvcc::View::Row& row) {
      if (row.revision.main != revision) {
        if (pass_.bytes() >= kPassBytes || scanned >= kScanBytes) {
          done = row.revision.main - 1;
          return false;
        }
        revision = row.revision.main;
      }
      scanned += row.record.size();
      pass_.add(*cohort, row);
      return true;
    };
    const std::optional<bool> intact =
        backend::if_cached([&] { return view->history(from, to, add); });
    if (!intact.has_value()) {
      pass_.discard();
      load_history(view, from, to);
      return settle(from, std::move(cohort));
    }
    if (!*intact) {
      // Watchers that start later may not need the damaged page, and get their own attempt.
      pass_.discard();
      for (Watcher* watcher : cohort->all<Watcher>()) {
        if (watcher->next <= from) {
          watcher->stream->cancel_damaged(*watcher);
        } else {
          done = std::min(done, watcher->next - 1);
        }
      }
    }
    pass_.deliver(*cohort, done == current->revision() ? done : 0, [&view] { return view; });
  }
  const int64_t next = std::max(from, done + 1);
  turn_ = next + 1;
  if (!cohort->empty()) settle(next, std::move(cohort));
}

void WatchGroup::load_history(std::shared_ptr<const mvcc::View> view, int64_t from, int64_t to) {
  if (!loading_.insert(from).second) return;
  const auto load = [view = std::move(view), from, to, group = lifetime_.observe()] {
    int64_t revision = 0;
    size_t scanned = 0;
    view->history(from, to, [&](const mvcc::View::Row& row) {
      if (row.revision.main != revision && scanned >= kScanBytes) return false;
      revision = row.revision.main;
      scanned += row.record.size();
      return !group.expired();
    });
  };
  options_.disk_reads->run(executor_, load, lifetime_.guard([this, from] {
    loading_.erase(from);
    want_step();
  }));
}

void WatchGroup::take_up_cohorts(int64_t from, int64_t to, etcd::WatchIndex& cohort) {
  for (auto it = cohorts_.upper_bound(from); it != cohorts_.end() && it->first <= to;) {
    // The place of an index that had got further than a watcher's own moves into the watcher.
    for (Watcher* watcher : it->second->all<Watcher>())
      watcher->next = std::max(watcher->next, it->first);
    cohort.absorb(*it->second);
    it = cohorts_.erase(it);
  }
}

void WatchGroup::on_compaction() {
  collect_compactions();
  compacted_.trim();
}

void WatchGroup::collect_compactions() {
  for (WatchFeed::Compaction& each : feed_.take_compactions(*link_))
    compacted_.add(std::move(each));
}

bool WatchGroup::needs_history(int64_t first, int64_t last) const {
  if (watchers_ == 0) return false;
  if (known_ < last) return true;  // batches that are still on their way may park watchers
  if (!cohorts_.empty() && cohorts_.begin()->first <= last) return true;
  const auto parked = parked_at_.lower_bound(first);
  return parked != parked_at_.end() && parked->first <= last;
}

void WatchGroup::cancel_compacted(etcd::WatchIndex& cohort, int64_t from, int64_t oldest,
                                  int64_t compacted) {
  for (Watcher* watcher : cohort.all<Watcher>()) {
    watcher->next = std::max(watcher->next, from);
    if (watcher->next >= oldest && !watcher->too_old) continue;
    if (watcher->stream->can_send()) {
      watcher->stream->cancel_compacted(*watcher, compacted);  // the watcher is gone
    } else {
      cohort.remove(*watcher);
      watcher->stream->park(*watcher);
    }
  }
}

void WatchGroup::settle(int64_t next, Index cohort) {
  if (next > known_) {
    const size_t moved = cohort->size();
    // The smaller into the larger. Nobody in either has a place of its own between known_ and next.
    if (synced_->size() < cohort->size()) std::swap(synced_, cohort);
    synced_->absorb(*cohort);
    metrics_.slow_watchers.sub(static_cast<int64_t>(moved));
    return;
  }
  Index& there = cohorts_[next];
  if (there == nullptr) {
    there = std::move(cohort);
  } else {
    if (there->size() < cohort->size()) std::swap(there, cohort);
    there->absorb(*cohort);
  }
  want_step();
}

}  // namespace gatehouse::watch
