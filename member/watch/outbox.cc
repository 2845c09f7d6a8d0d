#include "member/watch/outbox.h"

#include <utility>

#include "common/base/check.h"
#include "common/base/limit.h"

namespace gatehouse::watch {
namespace {

constexpr uint64_t kRefreshMs = 100;
// Writers can add tens of megabytes a second.
constexpr uint64_t kPinCheckMs = 20;

}  // namespace

Outbox::Outbox(WatchGroup& group, WatchSink& sink, std::function<void()> on_empty)
    : group_(group),
      sink_(sink),
      on_empty_(std::move(on_empty)),
      step_timer_(group.executor(), [this] { step(); }),
      refresh_timer_(group.executor(), [this] { refresh_views(); }) {}

void Outbox::push(std::unique_ptr<LargeRevision> revision) {
  add({.revision = std::move(revision)});
  if (!refresh_timer_.armed()) refresh_timer_.arm(kRefreshMs);
  resume();
}

void Outbox::push(std::string_view response) {
  CHECK(!empty());
  add({.response = std::string(response)});
}

void Outbox::add(Entry entry) {
  memory_.set(memory_.bytes() + entry.bytes());
  entries_.push_back(std::move(entry));
}

void Outbox::resume() {
  if (!step_timer_.armed()) step_timer_.arm(0);
}

void Outbox::load() {
  // The following revisions probably need the disk too, so their reads overlap.
  constexpr size_t kMaxLoads = 8;
  for (const Entry& entry : entries_) {
    if (entry.revision == nullptr) continue;
    const auto work = [load = entry.revision->loader(), outbox = lifetime_.observe()] {
      if (!outbox.expired()) load();
    };
    group_.options().disk_reads->run(group_.executor(), work, lifetime_.guard([this] {
      if (--loads_ == 0) resume();
    }));
    if (++loads_ == kMaxLoads) return;
  }
}

void Outbox::step() {
  if (loads_ > 0) return;
  for (bool worked = false; !empty(); entries_.pop_front()) {
    if (!sink_.can_send()) return;
    const Entry& entry = entries_.front();
    if (entry.revision == nullptr) {
      sink_.send(entry.response);
    } else {
      // One step per turn, so that the loop's other clients do not wait.
      if (std::exchange(worked, true)) return resume();
      if (const Status status = entry.revision->step(sink_); !status.ok()) return fail(status);
      if (!entry.revision->done()) return entry.revision->missed() ? load() : resume();
    }
    memory_.set(memory_.bytes() - entry.bytes());
  }
  on_empty_();
}

void Outbox::refresh_views() {
  const std::shared_ptr<const mvcc::View> view = group_.view();
  bool pinned = false;
  for (const Entry& entry : entries_) {
    if (entry.revision != nullptr && !entry.revision->refresh(view)) pinned = true;
  }
  if (pinned && group_.options().limit_pin) {
    if (!check_pin_) check_pin_ = group_.options().limit_pin();
    // Clients resume after Unavailable, and then learn of the compaction.
    if (const Status status = check_pin_(); !status.ok()) {
      count_reached(Limit::kResponseTime);
      return fail(unavailable(status.message()));
    }
  } else {
    check_pin_ = nullptr;
  }
  if (!empty()) refresh_timer_.arm(pinned ? kPinCheckMs : kRefreshMs);
}

void Outbox::fail(const Status& why) {
  lifetime_.cancel();
  loads_ = 0;
  entries_.clear();
  memory_.set(0);
  sink_.abort(why);
}

}  // namespace gatehouse::watch
