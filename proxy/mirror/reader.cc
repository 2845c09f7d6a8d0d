#include "proxy/mirror/reader.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "etcd/response_header.h"
#include "proxy/mirror/revision_question.h"

namespace gatehouse::mirror {

namespace {

constexpr uint64_t kLookMs = 250;
constexpr size_t kMaxFloors = 10'000;

Status gone() { return unavailable("there is no such mirror any more"); }
Status not_fed() { return Status(StatusCode::kOutOfRange, "the mirror cannot catch up now"); }
Status too_slow() { return Status(StatusCode::kDeadlineExceeded, "the mirror is behind"); }

}  // namespace

Reader::Reader(Mirrors& mirrors, upstream::Upstream& upstream, upstream::Questions& questions,
               const Metrics& metrics)
    : mirrors_(mirrors),
      upstream_(upstream),
      questions_(questions),
      executor_(upstream.executor()),
      metrics_(metrics),
      wake_(std::make_shared<Wake>(executor_, [this] { on_changed(); })),
      lists_(executor_),
      patience_(executor_, [this] { look_at_times(); }) {
  mirrors_.listeners.add(wake_);
  list_ = std::make_shared<const MirrorList>();
  follow_list();
  upstream_.set_connection_listener([this] {
    mirrors_.doubt();
    reached_by_all_ = 0;
    if (highest_seen_.get() == 0) settled_connection_ = upstream_.last_connection();
  });
}

Reader::~Reader() {
  upstream_.set_connection_listener(nullptr);
  mirrors_.listeners.remove(wake_);
  for (const auto& mirror : *list_) mirror->listeners.remove(wake_);
  wake_->close();
  CHECK(probing_.empty() && reaching_.empty() && ready_.empty());
}

Reader::Cached& Reader::cached(Mirror& mirror) {
  const auto found = std::ranges::find(views_.rbegin(), views_.rend(), &mirror, &Cached::mirror);
  if (found != views_.rend()) return *found;
  CHECK_MSG(list_->has(mirror), "a mirror of other mirrors");
  executor_.at_turn_end(*this);
  return views_.emplace_back(Cached{&mirror});
}

const View& Reader::view(Mirror& mirror) {
  Cached& entry = cached(mirror);
  if (!entry.view || entry.view->revision != mirror.store.revision())
    entry.view = mirror.store.view();
  return *entry.view;
}

void Reader::count_saved(Mirror& mirror, size_t bytes) {
  cached(mirror).saved_bytes += kCallBytes + bytes;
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
  if (history == 0 || waiter.needs_contents()) mirror.expect_probe(executor_.now_ms());
  probe(waiter, /*alone=*/history != 0);
}

bool Reader::has_reached(const Waiter& waiter) {
  if (!waiter.needs_contents() && waiter.mirror_->verified() && !is_hopeless(waiter)) return true;
  return waiter.for_progress() ? waiter.mirror_->has_events_up_to(waiter.revision_)
                               : waiter.mirror_->has(waiter.revision_);
}

bool Reader::is_hopeless(const Waiter& waiter) {
  const Condition now = waiter.mirror_->condition();
  if (!waiter.mirror_->automatic() || waiter.for_progress()) return now.stalled();
  return now.contents != Contents::kProven || now.supply != Supply::kWatch;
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
  questions_.cancel(waiter);
  if (settler_ == &waiter) settler_ = nullptr;
}

// One that is kept keeps what has been replaced since.
void Reader::forget_views() {
  for (const Cached& cached : views_) {
    cached.mirror->count_reads(cached.reads);
    cached.mirror->count_saved(cached.saved_bytes);
  }
  views_.clear();
}

// The probe for an anonymous client is anonymous too, so that it fails once authentication is on.
std::optional<Caller> Reader::prober(const Waiter& waiter) const {
  const State state = waiter.mirror_->state();
  if (state == State::kDenied && waiter.for_progress())
    return std::nullopt;  // its watchers continue
  return state == State::kGuarded ? mirrors_.prober(*waiter.mirror_, executor_.now_ms()) : Caller();
}

void Reader::probe(Waiter& waiter, bool alone) {
  using Kind = upstream::Question::Kind;
  put(waiter, probing_);
  waiter.reader_ = this;
  const std::optional<Caller> caller = prober(waiter);
  waiter.signed_ = caller.has_value();
  waiter.refused_ = caller ? caller->refused : nullptr;
  // An empty transaction needs no user, but is only serializable.
  if (!caller) {
    return questions_.ask({}, {.kind = Kind::kRevision, .serializable = true, .alone = true},
                          waiter);
  }
  if (settler_ == nullptr) {
    settler_ = &waiter;
    settler_connection_ = upstream_.last_connection();
    highest_seen_.mark();
  }
  const std::string request = revision_request(caller->key, waiter.history_);
  questions_.ask(caller->credentials,
                 {.kind = Kind::kRevision, .request = request, .own = caller->own, .alone = alone},
                 waiter);
}

void Reader::on_probed(Waiter& waiter, const upstream::Answer& answer) {
  const Status& status = answer.status;
  const bool settles = settler_ == &waiter;
  cancel(waiter);
  if (!waiter.signed_ && !(status.ok() && waiter.for_progress())) {
    return waiter.on_reached(unavailable("there are no credentials for a revision probe"));
  }
  if (is_denial(status) && (answer.shared || waiter.refused_)) {
    if (!answer.shared) waiter.refused_->store(true);  // the next probe has other credentials
    return probe(waiter, /*alone=*/true);
  }
  if (!status.ok()) {
    if (is_denial(status)) mirrors_.suspect();
    return waiter.on_reached(status);
  }
  if (settles) settle_floors(answer.header.revision);
  if (waiter.signed_) {
    for (const auto& mirror : *list_) {
      mirror->note_quorum(executor_.now_ms());
      mirror->confirm(answer.header.revision, answer.asked_ms);
      if (mirror->verified()) mirror->set_identity(answer.header);  // an election causes no event
    }
  }
  waiter.revision_ = answer.header.revision;
  has_reached(waiter) ? waiter.on_reached(Status()) : reach(waiter);
}

void Reader::reach(Waiter& waiter) {
  put(waiter, reaching_);
  waiter.mirror_->want(waiter.revision_);
  if (!patience_.armed()) patience_.arm(kLookMs);
  // Published between the look and the waiting: nobody would ring again.
  if (has_reached(waiter) || is_hopeless(waiter)) wake_->ring();
}

void Reader::on_changed() {
  // The last reference that this loop has to those that have gone.
  const std::shared_ptr<const MirrorList> before = list_;
  reached_by_all_ = 0;
  follow_list();
  if (listener_ != nullptr) listener_->on_mirrors_changed();
  if (list_ != before) dismiss_waiters();
  std::list<Waiter*> released;
  for (auto it = reaching_.begin(); it != reaching_.end();) {
    Waiter& waiter = **it++;
    const bool reached = has_reached(waiter);
    if (!reached && !is_hopeless(waiter)) continue;
    cancel(waiter);
    put(waiter, reached ? ready_ : released);
  }
  finish(released, not_fed());
  if (highest_floor_ != 0) drop_old_floors();
  finish(ready_, Status());
}

void Reader::follow_list() {
  std::shared_ptr<const MirrorList> now = mirrors_.list();
  if (now == list_) return;
  forget_views();
  for (const auto& mirror : *now) {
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
  for (std::list<Waiter*>* waiters : {&probing_, &reaching_, &ready_}) {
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
  const bool outage = !member_answers();
  for (auto it = reaching_.begin(); it != reaching_.end();) {
    Waiter& waiter = **it++;
    // The member that feeds an automatic mirror may have lost its peers.
    const bool optional = waiter.mirror_->automatic() && !waiter.for_progress();
    const uint64_t patience_ms = optional ? kLookMs + waiter.mirror_->round_trip_ms() : kPatienceMs;
    if (!outage && now < waiter.since_ms_ + patience_ms) continue;
    cancel(waiter);
    put(waiter, late);
  }
  finish(late, too_slow());
  for (Waiter* waiter : reaching_) waiter->mirror_->want(waiter->revision_);
  if (!reaching_.empty()) patience_.arm(kLookMs);
}

void Reader::raise_floor(const std::string& peer, int64_t revision) {
  highest_seen_.note(revision);
  if (revision <= reached_by_all_) return;
  const bool reached = std::all_of(list_->begin(), list_->end(),
                                   [&](const auto& mirror) { return mirror->has(revision); });
  if (reached) {
    reached_by_all_ = revision;
    return;
  }
  // A mirror that is not fed never reaches them.
  if (floors_.size() >= kMaxFloors) {
    floors_.clear();
    common_floor_ = highest_floor_;
  }
  int64_t& floor = floors_[peer];
  floor = std::max(floor, revision);
  highest_floor_ = std::max(highest_floor_, revision);
}

void Reader::note_event(std::string_view key, int64_t revision) {
  highest_seen_.note(revision);
  // A mirror that this loop does not know yet may have been listed before the event.
  if (!mirrors_.is_current(*list_)) {
    return mirrors_.list()->note_event(key, revision, executor_.now_ms());
  }
  list_->note_event(key, revision, executor_.now_ms());
}

int64_t Reader::floor_of(const std::string& peer) const {
  if (highest_floor_ == 0) return 0;
  const auto found = floors_.find(peer);
  return found == floors_.end() ? common_floor_ : std::max(common_floor_, found->second);
}

void Reader::settle_floors(int64_t cluster_revision) {
  settled_connection_ = std::max(settled_connection_, settler_connection_);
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
  }
}

}  // namespace gatehouse::mirror
