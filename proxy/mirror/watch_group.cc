#include "proxy/mirror/watch_group.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "etcd/access_grant.h"

namespace gatehouse::mirror {

WatchGroup::WatchGroup(env::Executor& executor, Mirror& mirror, const Metrics& metrics)
    : mirror_(mirror), metrics_(metrics), step_timer_(executor, [this] { step_behind(); }) {}

WatchGroup::~WatchGroup() { CHECK(watchers_ == 0); }

bool WatchGroup::reaches(int64_t start) const {
  if (start == 0) return true;
  return mirror_.verified() && start > mirror_.store.horizon();
}

bool WatchGroup::admits(uint64_t access_version) const {
  return etcd::still_holds(access_version, mirror_.store.access_version());
}

// Only events up to known_ are sent, and every change of access before them has been announced.
bool WatchGroup::can_send(const Watcher& watcher) const {
  return admits(watcher.access_version) && watcher.owner->can_send();
}

int64_t WatchGroup::position(const Watcher& watcher) const {
  return synced(watcher) ? std::max(watcher.next - 1, known_) : watcher.next - 1;
}

bool WatchGroup::is_partial(const Watcher& watcher) const {
  const bool filtered = watcher.shape.no_put || watcher.shape.no_delete;
  return watcher.progress_notify && (filtered || !watcher.range->view().covers(mirror_.range()));
}

void WatchGroup::tick() {
  std::vector<Watcher*> watchers = index_.all<Watcher>();
  std::erase_if(watchers, [](const Watcher* watcher) { return !watcher->progress_notify; });
  std::ranges::sort(watchers, {}, &Watcher::id);
  for (Watcher* watcher : watchers) {
    if (!std::exchange(watcher->got_events, false)) watcher->owner->on_idle(*watcher);
  }
}

int64_t WatchGroup::add(Watcher& watcher) {
  follow_history();
  if (watchers_ == 0) mirror_.store.add_cursor(cursor_);
  // The feed may have just emptied the store. The watcher then moves to a member from here.
  const int64_t revision = mirror_.store.last_revision();
  if (watchers_ == 0) known_ = revision;
  ++watchers_;
  mirror_.count_watchers(1);
  if (is_partial(watcher)) mirror_.count_partial_watchers(1);
  metrics_.mirror_watchers.add();
  if (watchers_ > 1) metrics_.watchers_coalescing.add();
  watcher.group = this;
  watcher.next = watcher.start > 0 ? watcher.start : revision + 1;
  const int64_t needed = watchers_ == 1 ? known_ + 1 : cursor_.load();
  mirror_.store.move_cursor(cursor_, std::min(needed, watcher.next));
  if (watcher.next > known_) {
    index_.add(watcher);
  } else {
    fall_behind(watcher, watcher.next);
  }
  return revision;
}

void WatchGroup::remove(Watcher& watcher) {
  if (is_partial(watcher)) mirror_.count_partial_watchers(-1);
  if (synced(watcher)) {
    index_.remove(watcher);
  } else {
    (watcher.parked ? parked_ : behind_).erase(watcher.place);
    want_step();  // moves the cursor
  }
  watcher.group = nullptr;
  if (--watchers_ == 0) mirror_.store.remove_cursor(cursor_);
  mirror_.count_watchers(-1);
  metrics_.mirror_watchers.sub();
  if (watchers_ > 0) metrics_.watchers_coalescing.sub();
}

void WatchGroup::fall_behind(Watcher& watcher, int64_t next) {
  watcher.next = next;
  lowest_next_ = std::min(lowest_next_, next);
  watcher.parked = !can_send(watcher) || next > watcher.owner->ceiling();
  std::list<Watcher*>& there = watcher.parked ? parked_ : behind_;
  watcher.place = there.insert(there.end(), &watcher);
  if (!watcher.parked) want_step();
}

void WatchGroup::unpark(Watcher& watcher) {
  watcher.parked = false;
  behind_.splice(behind_.end(), parked_, watcher.place);
  want_step();
}

void WatchGroup::want_step() {
  if (!step_timer_.armed()) step_timer_.arm(0);
}

// Each step keeps a whole tree alive.
void WatchGroup::release_pass() {
  metrics_.served_bytes.add(sent_bytes_);
  if (sent_bytes_ > 0) mirror_.count_saved(std::exchange(sent_bytes_, 0));
  steps_.clear();
  frames_.clear();
  if (watchers_ > 0) move_cursor();
}

void WatchGroup::move_cursor() {
  if (behind_.empty() && parked_.empty()) {
    lowest_next_ = INT64_MAX;
  } else if (const int64_t oldest = mirror_.store.oldest(); lowest_next_ <= oldest) {
    lowest_next_ = INT64_MAX;
    for (const std::list<Watcher*>* list : {&behind_, &parked_}) {
      for (const Watcher* watcher : *list) {
        if (watcher->next > oldest) lowest_next_ = std::min(lowest_next_, watcher->next);
      }
    }
  }
  mirror_.store.move_cursor(cursor_, std::min(known_ + 1, lowest_next_));
}

// ---- live

void WatchGroup::on_changed() {
  const Condition now = mirror_.condition();
  if (now.contents == Contents::kTooLarge || now.supply == Supply::kRefused) return dismiss();
  follow_history();
  if (watchers_ > 0) deliver_live();
  release_pass();
  if (!behind_.empty()) want_step();
}

bool WatchGroup::follow_history() {
  const uint64_t history = mirror_.store.history();
  // Revision 0 is a store that was emptied because it grew too large.
  const int64_t revision = mirror_.store.revision();
  if (std::exchange(history_, history) == history && (revision == 0 || revision >= known_)) {
    return false;
  }
  all_fall_behind(0);
  for (Watcher* watcher : behind_) watcher->next = 0;
  for (Watcher* watcher : parked_) watcher->next = 0;
  known_ = mirror_.store.view()->revision;  // takes the lock, so the reset is complete
  return true;
}

void WatchGroup::deliver_live() {
  while (known_ < mirror_.store.revision()) {
    steps_.clear();
    compacted_ = mirror_.store.compacted();
    const int64_t revision = mirror_.store.revision();
    const bool complete = mirror_.store.steps(known_ + 1, kPassSteps, steps_);
    if (follow_history()) return;
    if (!complete) {
      // The list was made anew, or this loop hung for the whole window. All have a place of their
      // own then, and are told that it is gone.
      all_fall_behind(known_ + 1);
      known_ = revision;
      return;
    }
    size_t bytes = 0;
    for (const auto& step : steps_) {
      if (bytes >= kPassBytes) {
        flush();
        bytes = 0;
      }
      for (const Change& change : step->changes) {
        const auto number = static_cast<uint32_t>(pending_.size());
        bool wanted = false;
        index_.for_each_match(change.entry->key(), [&](etcd::Interest& interest) {
          if (interest.events.empty()) touched_.push_back(&interest);
          interest.events.push_back(number);
          wanted = true;
        });
        if (!wanted) continue;
        pending_.push_back({&change, step->revision});
        bytes += change.entry->record().size();
        if (change.previous) bytes += change.previous->record().size();
      }
      known_ = step->revision;
    }
    const bool all = steps_.size() < kPassSteps;
    flush();
    if (all) known_ = std::max(known_, revision);
  }
}

void WatchGroup::all_fall_behind(int64_t next) {
  for (Watcher* watcher : index_.all<Watcher>()) {
    index_.remove(*watcher);
    fall_behind(*watcher, std::max(watcher->next, next));
  }
}

void WatchGroup::append_event(const Change& change, int64_t revision, bool with_previous) {
  const bool previous = with_previous && change.previous && revision > compacted_;
  frames_.append({.revision = revision,
                  .deleted = change.deleted,
                  .pair = change.entry->record(),
                  .previous = previous ? change.previous->record() : std::string_view()});
}

// Sends what is pending to the synced watchers.
void WatchGroup::flush() {
  for (etcd::Interest* interest : touched_) {
    for (const etcd::Interest::Shaped& shaped : interest->shapes) {
      frames_.clear();
      for (const uint32_t number : interest->events) {
        const Pending& event = pending_[number];
        if (shaped.shape.drops(event.change->deleted)) continue;
        append_event(*event.change, event.revision, shaped.shape.prev_kv);
        if (frames_.bytes() > kMaxBuiltBytes) break;
      }
      if (frames_.empty()) continue;
      const bool large = frames_.bytes() > kMaxBuiltBytes;
      set_header(frames_.last_revision());
      for (etcd::IndexedWatcher* each : shaped.watchers) {
        Watcher& watcher = static_cast<Watcher&>(*each);
        if (!large && watcher.next > frames_.last_revision()) continue;
        if (!large && can_send(watcher) && header_revision_ <= watcher.owner->ceiling()) {
          deliver(watcher);
        } else {
          watcher.next = std::max(watcher.next, frames_.first_revision());
          stalled_.push_back(&watcher);
        }
      }
      if (!large) metrics_.events_coalescing.add(frames_.count());
    }
    interest->events.clear();
  }
  for (Watcher* watcher : stalled_) {
    index_.remove(*watcher);
    fall_behind(*watcher, watcher->next);
  }
  stalled_.clear();
  touched_.clear();
  pending_.clear();
}

void WatchGroup::set_header(int64_t revision) {
  header_revision_ = revision;
  frames_.set_header(mirror_.header(revision));
}

void WatchGroup::begin_events(Watcher& watcher, int64_t revision) {
  watcher.got_events = true;
  watcher.sent = revision;
  if (mirror_.has_events_up_to(revision)) watcher.owner->on_events(revision);
}

// Sends the frames from the watcher's place on.
void WatchGroup::deliver(Watcher& watcher) {
  begin_events(watcher, header_revision_);
  metrics_.events_out.add(frames_.count_from(watcher.next));
  const auto send = [&](std::string_view response) {
    sent_bytes_ += response.size();
    watcher.owner->send(response);
  };
  if (!watcher.fragment) return send(frames_.response(watcher.id, watcher.next));
  frames_.fragments(watcher.id, watcher.next, kFragmentBytes, send);
}

// ---- behind

void WatchGroup::step_behind() {
  read_.from = 0;
  const int64_t oldest = mirror_.store.oldest();
  follow_history();
  std::vector<Watcher*> out;
  auto it = behind_.begin();
  for (size_t left = std::min(kBehindPerTurn, behind_.size()); left > 0; --left) {
    Watcher& watcher = **it++;
    const bool ready = can_send(watcher);
    if (ready && watcher.next <= oldest) {
      out.push_back(&watcher);
      continue;
    }
    behind_.erase(watcher.place);
    if (ready && catch_up(watcher)) {
      index_.add(watcher);
    } else {
      fall_behind(watcher, watcher.next);
    }
  }
  lowest_next_ = 0;
  release_pass();
  for (Watcher* watcher : out) {
    // While a client takes nothing only its place is kept.
    if (!watcher->owner->can_send()) continue;
    remove(*watcher);
    metrics_.slow_left.add();
    watcher->owner->on_left(*watcher);
  }
  if (!behind_.empty()) want_step();
}

void WatchGroup::dismiss() {
  follow_history();
  all_fall_behind(known_ + 1);
  for (std::list<Watcher*>* left : {&behind_, &parked_}) {
    while (!left->empty()) {
      Watcher& watcher = *left->front();
      remove(watcher);
      watcher.owner->on_left(watcher);
    }
  }
}

// Those who fell behind together mostly watch the same from the same place: what was read for one
// serves all.
bool WatchGroup::catch_up(Watcher& watcher) {
  if (watcher.next > known_) return true;
  const int64_t ceiling = watcher.owner->ceiling();
  if (watcher.next > ceiling) return false;
  const bool as_last = read_.from == watcher.next && read_.done <= ceiling &&
                       read_.shape == watcher.shape && read_.key == watcher.range->key &&
                       read_.end == watcher.range->end;
  if (!as_last && !read_for(watcher)) return false;
  if (!frames_.empty()) deliver(watcher);
  if (large_) {
    read_.from = 0;
    begin_events(watcher, read_.done);
    metrics_.events_out.add(large_->events());
    sent_bytes_ += large_->bytes();
    watcher.owner->send_large(std::move(large_));
  }
  watcher.next = std::max(watcher.next, read_.done + 1);
  watcher.owner->on_advanced();
  return watcher.next > known_;
}

std::unique_ptr<LargeResponse> WatchGroup::large_response(
    const Watcher& watcher, const std::shared_ptr<const Step>& step) const {
  if (step->record_bytes <= kMaxBuiltBytes) return nullptr;
  LargeResponse::Options options{mirror_.header(step->revision), watcher.id, watcher.range,
                                 watcher.shape};
  if (step->revision <= compacted_) options.shape.prev_kv = false;
  if (watcher.fragment) options.fragment_bytes = kFragmentBytes;
  auto response = std::make_unique<LargeResponse>(step, std::move(options));
  return response->bytes() > kMaxBuiltBytes ? std::move(response) : nullptr;
}

// The frames of what comes next for the watcher; false where the window has left its place.
bool WatchGroup::read_for(const Watcher& watcher) {
  read_.from = 0;
  steps_.clear();
  if (!mirror_.store.steps(watcher.next, kPassSteps, steps_)) return false;
  if (mirror_.store.history() != history_) return false;
  compacted_ = mirror_.store.compacted();
  frames_.clear();
  int64_t done = watcher.next - 1;
  const int64_t last = std::min(known_, watcher.owner->ceiling());
  bool cut = false;
  for (const auto& step : steps_) {
    if (step->revision > last) {
      done = last;
      break;
    }
    if (frames_.bytes() >= kPassBytes) {
      cut = true;
      break;
    }
    if (std::unique_ptr<LargeResponse> large = large_response(watcher, step)) {
      if (frames_.empty()) {
        large_ = std::move(large);
        done = step->revision;
      }
      cut = true;
      break;
    }
    for (const Change& change : step->changes) {
      if (watcher.shape.drops(change.deleted)) continue;
      if (!watcher.range->view().contains(change.entry->key())) continue;
      append_event(change, step->revision, watcher.shape.prev_kv);
    }
    done = step->revision;
  }
  if (!cut && steps_.size() < kPassSteps) done = last;
  // Some clients resume after the header's revision, so it must not cover unsent events.
  if (!frames_.empty()) set_header(done == known_ ? done : frames_.last_revision());
  read_ = {watcher.range->key, watcher.range->end, watcher.shape, watcher.next, done};
  return true;
}

}  // namespace gatehouse::mirror
