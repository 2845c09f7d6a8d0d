#include "proxy/mirror/reader.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/codec/proto_fields.h"
#include "etcd/response_header.h"
#include "proxy/mirror/revision_check.h"

namespace gatehouse::mirror {

namespace {

constexpr uint64_t kLookMs = 250;

Status gone() { return unavailable("there is no such mirror any more"); }
Status being_reloaded() { return Status(StatusCode::kOutOfRange, "the mirror is being reloaded"); }
Status too_slow() { return Status(StatusCode::kDeadlineExceeded, "the mirror is behind"); }

}  // namespace

Reader::Reader(Mirrors& mirrors, upstream::Upstream& upstream, const Metrics& metrics)
    : mirrors_(mirrors),
      upstream_(upstream),
      executor_(upstream.executor()),
      metrics_(metrics),
      wake_(std::make_shared<Wake>(executor_, [this] { on_changed(); })),
      lists_(executor_),
      gathering_(executor_, [this] { on_gathered(); }),
      patience_(executor_, [this] { look_at_times(); }) {
  mirrors_.listeners.add(wake_);
  list_ = std::make_shared<const MirrorList>();
  follow_list();
  upstream_.set_connection_listener([this] {
    mirrors_.doubt();
    if (highest_seen_.get() == 0) settled_connection_ = upstream_.last_connection();
  });
}

Reader::~Reader() {
  upstream_.set_connection_listener(nullptr);
  mirrors_.listeners.remove(wake_);
  for (const auto& mirror : *list_) mirror->listeners.remove(wake_);
  wake_->close();
  CHECK(next_probe_.empty() && in_probe_.empty() && reaching_.empty() && ready_.empty());
}

const View& Reader::view(const Mirror& mirror) {
  for (Cached& cached : views_) {
    if (cached.mirror != &mirror) continue;
    ++cached.reads;
    if (cached.view == nullptr || cached.view->revision != mirror.store.revision()) {
      cached.view = mirror.store.view();
      executor_.at_turn_end(*this);
    }
    return *cached.view;
  }
  CHECK_MSG(false, "a mirror of other mirrors");
  std::abort();
}

uint64_t Reader::age_ms(const Mirror& mirror) const {
  const int64_t age = static_cast<int64_t>(executor_.now_ms()) - mirror.fresh_ms();
  return static_cast<uint64_t>(std::max<int64_t>(age, 0));
}

void Reader::put(Waiter& waiter, std::list<Waiter*>& list) {
  waiter.since_ms_ = executor_.now_ms();
  waiter.list_ = &list;
  waiter.place_ = list.insert(list.end(), &waiter);
}

void Reader::wait_current(Mirror& mirror, Waiter& waiter, int64_t history) {
  CHECK(!waiter.waiting());
  waiter.mirror_ = &mirror;
  waiter.revision_ = 0;
  waiter.history_ = history;
  put(waiter, next_probe_);
  // At the end of the turn, for all reads that arrived in it.
  if (!probe_call_) executor_.at_turn_end(*this);
}

void Reader::wait_for(Mirror& mirror, int64_t revision, Waiter& waiter) {
  if (settled_connection_ != upstream_.last_connection()) return wait_current(mirror, waiter);
  CHECK(!waiter.waiting());
  waiter.mirror_ = &mirror;
  waiter.revision_ = revision;
  reach(waiter);
}

void Reader::cancel(Waiter& waiter) {
  if (!waiter.waiting()) return;
  waiter.list_->erase(waiter.place_);
  waiter.list_ = nullptr;
}

void Reader::on_turn_end() {
  if (!probe_call_ && !next_probe_.empty()) {
    next_probe_.size() >= company_ ? probe() : gathering_.arm(0);
  }
  forget_views();
}

// One that is kept keeps what has been replaced since.
void Reader::forget_views() {
  for (Cached& cached : views_) {
    if (cached.reads == 0) continue;
    cached.mirror->count_reads(std::exchange(cached.reads, 0));
    cached.view.reset();
  }
}

void Reader::probe() {
  metrics_.probes.add();
  highest_seen_.mark();
  probed_connection_ = upstream_.last_connection();
  gathered_ = 0;
  gathering_.cancel();
  for (Waiter* waiter : next_probe_) waiter->list_ = &in_probe_;
  in_probe_.splice(in_probe_.end(), next_probe_);
  rpc::CallOptions options;
  probe_asked_ms_ = executor_.now_ms();
  options.deadline_ms = probe_asked_ms_ + kPatienceMs;
  // Without a name, as those who wait, so that a member refuses it from the moment on at which it
  // would refuse them.
  const bool own = std::all_of(in_probe_.begin(), in_probe_.end(), [](const Waiter* waiter) {
    return waiter->mirror_->state() == State::kGuarded;
  });
  // The oldest that anybody wants to read: what the members show of that one they show of all.
  int64_t history = 0;
  for (const Waiter* waiter : in_probe_) {
    if (waiter->history_ != 0 && (history == 0 || waiter->history_ < history)) {
      history = waiter->history_;
    }
  }
  upstream::Target target(upstream_, {.repeat = upstream::Repeat::kUntilAnswered, .own = own});
  probe_call_ = rpc::call_unary(target, kRangePath, options, revision_request(kNobodysKey, history),
                                [this](const rpc::CallResult& result, std::string_view response) {
                                  on_probed(result, response);
                                });
}

void Reader::on_gathered() {
  if (std::exchange(gathered_, next_probe_.size()) == next_probe_.size()) company_ = 0;
  executor_.at_turn_end(*this);
}

void Reader::on_probed(const rpc::CallResult& result, std::string_view response) {
  const Status status = result.status;
  const int64_t revision = status.ok() ? etcd::header_revision(response) : 0;
  executor_.at_turn_end(*this);  // the next probe, and the end of views taken here
  std::unique_ptr<rpc::ClientCall> done = std::move(probe_call_);
  if (status.code() == StatusCode::kOutOfRange) return without_history(status);
  if (!status.ok()) {
    if (status.code() == StatusCode::kInvalidArgument ||
        status.code() == StatusCode::kPermissionDenied) {
      mirrors_.suspect();
    }
    finish(in_probe_, status);
    return;
  }
  // Not all: where clients ask at their own pace, each probe would wait for more than the last.
  company_ = (in_probe_.size() + next_probe_.size()) * 7 / 8;
  settle_floors(revision);
  for (const auto& mirror : *list_) {
    mirror->note_quorum(executor_.now_ms());
    mirror->confirm(revision, probe_asked_ms_);
  }
  while (!in_probe_.empty()) {
    Waiter& waiter = *in_probe_.front();
    cancel(waiter);
    waiter.revision_ = revision;
    if (waiter.mirror_->has(revision)) {
      put(waiter, ready_);
    } else {
      reach(waiter);
    }
  }
  finish(ready_, Status());
}

// Those who want no history wait for another probe.
void Reader::without_history(const Status& why) {
  std::list<Waiter*> told;
  while (!in_probe_.empty()) {
    Waiter& waiter = *in_probe_.front();
    const uint64_t since_ms = waiter.since_ms_;
    cancel(waiter);
    put(waiter, waiter.history_ != 0 ? told : next_probe_);
    waiter.since_ms_ = since_ms;
  }
  finish(told, why);
}

void Reader::reach(Waiter& waiter) {
  put(waiter, reaching_);
  waiter.mirror_->want(waiter.revision_);
  if (!patience_.armed()) patience_.arm(kLookMs);
  // Published between the look and the waiting: nobody would ring again.
  if (waiter.mirror_->has(waiter.revision_) || waiter.mirror_->reloading()) wake_->ring();
}

void Reader::on_changed() {
  // The last reference that this loop has to those that have gone.
  const std::shared_ptr<const MirrorList> before = list_;
  follow_list();
  if (listener_ != nullptr) listener_->on_mirrors_changed();
  if (list_ != before) dismiss_waiters();
  std::list<Waiter*> released;
  for (auto it = reaching_.begin(); it != reaching_.end();) {
    Waiter& waiter = **it++;
    const bool reached = waiter.mirror_->has(waiter.revision_);
    if (!reached && !waiter.mirror_->reloading()) continue;
    cancel(waiter);
    put(waiter, reached ? ready_ : released);
  }
  finish(released, being_reloaded());
  if (highest_floor_ != 0) drop_old_floors();
  finish(ready_, Status());
}

void Reader::follow_list() {
  std::shared_ptr<const MirrorList> now = mirrors_.list();
  if (now == list_) return;
  forget_views();
  views_.clear();
  for (const auto& mirror : *now) {
    views_.push_back({mirror.get(), nullptr});
    if (list_->has(*mirror)) continue;
    mirror->listeners.add(wake_);
    // Who had seen what was not kept while there was no mirror that could be behind it.
    common_floor_ = highest_seen_.get();
    mirror->note_write(common_floor_, executor_.now_ms());
    highest_floor_ = std::max(highest_floor_, common_floor_);
  }
  for (const auto& mirror : *list_) {
    if (!now->has(*mirror)) mirror->listeners.remove(wake_);
  }
  list_ = std::move(now);
}

// Of mirrors that have gone.
void Reader::dismiss_waiters() {
  std::list<Waiter*> lost;
  for (std::list<Waiter*>* waiters : {&next_probe_, &in_probe_, &reaching_, &ready_}) {
    for (auto it = waiters->begin(); it != waiters->end();) {
      Waiter& waiter = **it++;
      if (list_->has(*waiter.mirror_)) continue;
      cancel(waiter);
      put(waiter, lost);
    }
  }
  finish(lost, gone());
}

// Those who are told may wait again, in another list, or take others off this one.
void Reader::finish(std::list<Waiter*>& waiters, const Status& status) {
  while (!waiters.empty()) {
    Waiter& waiter = *waiters.front();
    cancel(waiter);
    waiter.on_reached(status);
  }
}

void Reader::look_at_times() {
  const uint64_t now = executor_.now_ms();
  std::list<Waiter*> late;
  while (!reaching_.empty() && reaching_.front()->since_ms_ + kPatienceMs <= now) {
    Waiter& waiter = *reaching_.front();
    cancel(waiter);
    put(waiter, late);
  }
  finish(late, too_slow());
  for (Waiter* waiter : reaching_) waiter->mirror_->want(waiter->revision_);
  if (!reaching_.empty()) patience_.arm(kLookMs);
}

void Reader::raise_floor(const std::string& peer, int64_t revision) {
  highest_seen_.note(revision);
  const bool reached = std::all_of(list_->begin(), list_->end(),
                                   [&](const auto& mirror) { return mirror->has(revision); });
  if (reached) return;
  int64_t& floor = floors_[peer];
  floor = std::max(floor, revision);
  highest_floor_ = std::max(highest_floor_, revision);
}

int64_t Reader::floor_of(const std::string& peer) const {
  if (highest_floor_ == 0) return 0;
  const auto found = floors_.find(peer);
  return found == floors_.end() ? common_floor_ : std::max(common_floor_, found->second);
}

void Reader::settle_floors(int64_t cluster_revision) {
  settled_connection_ = std::max(settled_connection_, probed_connection_);
  if (!highest_seen_.settle(cluster_revision)) return;
  const int64_t limit = highest_seen_.get();
  for (auto& [peer, floor] : floors_) floor = std::min(floor, limit);
  common_floor_ = std::min(common_floor_, limit);
  highest_floor_ = std::min(highest_floor_, limit);
}

void Reader::drop_old_floors() {
  int64_t least = INT64_MAX;
  for (const auto& mirror : *list_) {
    least = std::min(least, mirror->verified() ? mirror->store.revision() : 0);
  }
  if (least >= highest_floor_) {
    floors_.clear();
    common_floor_ = 0;
    highest_floor_ = 0;
  } else if (floors_.size() > 10'000) {
    std::erase_if(floors_, [&](const auto& entry) { return entry.second <= least; });
  }
}

}  // namespace gatehouse::mirror
