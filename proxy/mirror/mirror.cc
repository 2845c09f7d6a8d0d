#include "proxy/mirror/mirror.h"

#include <algorithm>
#include <array>

#include "common/base/check.h"
#include "common/base/prefix.h"
#include "common/base/raise.h"
#include "etcd/go_client.h"

namespace gatehouse::mirror {

std::string_view origin_name(Origin origin) {
  static constexpr std::array<std::string_view, 4> kNames{"configured", "reads", "watchers",
                                                          "watchers"};
  return kNames[static_cast<size_t>(origin)];
}

Mirror::Mirror(Extent extent, Origin origin)
    : store(origin == Origin::kConfigured ? Store::kMaxWindowBytes : kAutomaticWindowBytes),
      extent_(std::move(extent)),
      origin_(origin),
      key_(whole() ? std::string(1, '\0') : extent_.prefix),
      end_(extent_.one_key ? std::string() : prefix_end(extent_.prefix)),
      own_refused_(automatic() ? std::make_shared<std::atomic<bool>>(false) : nullptr) {}

Condition Mirror::condition() const {
  Condition now = condition_.load();
  if (!now.listed()) return now;
  if (now.contents != Contents::kMixed) {
    now.contents = verified() ? Contents::kProven : Contents::kUnproven;
  }
  if (now.audience == Audience::kAnyone && suspected()) now.audience = Audience::kDenied;
  return now;
}

void Mirror::set_condition(Condition next, uint64_t now_ms) {
  const Condition before = condition_.load();
  CHECK(next.valid());
  if (automatic()) {
    CHECK(next.contents != Contents::kSaved);
    CHECK(before.supply != Supply::kRefused || next.supply == Supply::kRefused);
  } else {
    CHECK(next.contents != Contents::kMixed && next.supply != Supply::kBacklog);
  }
  if (next.watched()) {
    cut_off_since_ms_.store(0);
  } else if (cut_off_since_ms() == 0) {
    cut_off_since_ms_.store(now_ms);
  }
  condition_.store(next);
  if (next != before) notify();
}

bool Mirror::unusable() const {
  const Condition now = condition();
  if (now.contents == Contents::kTooLarge) return true;
  return automatic() ? now.supply == Supply::kRefused : now.audience == Audience::kDenied;
}

void Mirror::suspect() {
  ++suspicions_;
  if (condition_.load().audience == Audience::kAnyone) notify();
}

void Mirror::clear_suspicions(uint64_t suspicions) {
  if (cleared_suspicions_.exchange(suspicions) != suspicions) notify();
}

void Mirror::doubt() {
  ++doubts_;
  wake_feed();
}

void Mirror::contradict(const View& view) {
  contradicted_load_.store(view.load);
  wake_feed();
}

void Mirror::want_proof(const KeyRange& range) {
  const MutexLock lock(mutex_);
  if (!wants_proof_.exchange(true)) wanted_proof_.emplace(range);
}

std::optional<Mirror::Range> Mirror::wanted_proof() {
  const MutexLock lock(mutex_);
  return wanted_proof_;
}

void Mirror::drop_wanted_proof() {
  const MutexLock lock(mutex_);
  wanted_proof_.reset();
  wants_proof_.store(false);
}

void Mirror::note_quorum(uint64_t now_ms) {
  if (!verified()) raise(disputed_until_ms_, now_ms + kDeliveryMs);
}

void Mirror::set_verified(uint64_t doubts) {
  verified_doubts_.store(doubts);
  if (verified()) disputed_until_ms_.store(0);
  notify();
}

void Mirror::mark() {
  for (HighWater* each : {&written_, &wanted_, &rest_floor, &raft_term_}) each->mark();
}

void Mirror::settle(const etcd::ResponseHeader& cluster) {
  for (HighWater* each : {&written_, &wanted_, &rest_floor}) each->settle(cluster.revision);
  raft_term_.settle(static_cast<int64_t>(cluster.raft_term));
}

etcd::ResponseHeader Mirror::header(int64_t revision) const {
  return {.cluster_id = cluster_id(),
          .member_id = member_id(),
          .revision = revision,
          .raft_term = raft_term()};
}

void Mirror::note_change(int64_t revision, uint64_t now_ms) {
  written_.note(revision);
  raise(written_ms_, now_ms);
}

int64_t Mirror::written(uint64_t now_ms) const {
  return whole() || progress_trusted() || awaits_change(now_ms) ? written_.get() : 0;
}

void Mirror::confirm(int64_t revision, uint64_t asked_ms) {
  // What is from disk may be of another cluster, whose revisions say nothing about this one.
  if (serving(/*authenticated=*/true) && has(revision))
    raise(fresh_ms_, static_cast<int64_t>(asked_ms));
}

void Mirror::want(int64_t revision) {
  if (has(revision)) return;
  wanted_.note(revision);
  wake_feed();
}

void Mirror::expect_probe(uint64_t now_ms) {
  constexpr uint64_t kDistantMs = 5;
  if (round_trip_ms() < kDistantMs || whole()) return;
  if (probed_until_ms_.exchange(now_ms + round_trip_ms()) <= now_ms) wake_feed();
}

void Mirror::wake_feed() {
  const MutexLock lock(mutex_);
  if (feed_ != nullptr) feed_->ring();
}

void Mirror::set_identity(const etcd::ResponseHeader& header) {
  cluster_id_.store(header.cluster_id, std::memory_order_relaxed);
  member_id_.store(header.member_id, std::memory_order_relaxed);
  raft_term_.note(static_cast<int64_t>(header.raft_term));
}

void Mirror::set_feed(std::shared_ptr<Wake> feed) {
  const MutexLock lock(mutex_);
  feed_ = std::move(feed);
}

MirrorList::MirrorList(Items mirrors) : mirrors_(std::move(mirrors)), outer_(mirrors_.size(), 0) {
  std::sort(mirrors_.begin(), mirrors_.end(), [](const auto& a, const auto& b) {
    const int by_prefix = a->prefix().compare(b->prefix());
    return by_prefix != 0 ? by_prefix < 0 : a->extent().one_key < b->extent().one_key;
  });
  for (const auto& mirror : mirrors_) addresses_.insert(mirror.get());
  // What comes before a mirror and ends before it contains none of those behind it either.
  for (size_t i = 1; i < mirrors_.size(); ++i) {
    size_t outer = i;
    while (outer != 0 && !mirrors_[outer - 1]->range().covers(mirrors_[i]->range())) {
      outer = outer_[outer - 1];
    }
    outer_[i] = outer;
  }
}

bool MirrorList::has(const Mirror& mirror) const { return addresses_.contains(&mirror); }

size_t MirrorList::last_before(std::string_view key) const {
  const auto after = std::ranges::upper_bound(
      mirrors_, key, {}, [](const auto& mirror) { return std::string_view(mirror->prefix()); });
  return static_cast<size_t>(after - begin());
}

void MirrorList::note_event(std::string_view key, int64_t revision, uint64_t now_ms,
                            const Mirror* source) const {
  if (key.empty()) {
    for (const auto& mirror : mirrors_) mirror->note_change(revision, now_ms);
  }
  for (size_t at = last_before(key); at != 0; at = outer_[at - 1]) {
    Mirror& mirror = *mirrors_[at - 1];
    if (&mirror != source && mirror.range().contains(key)) mirror.note_change(revision, now_ms);
  }
}

Mirror* MirrorList::find(const KeyRange& range) const {
  Mirror* found = nullptr;
  for (size_t at = last_before(range.key); at != 0; at = outer_[at - 1]) {
    Mirror& mirror = *mirrors_[at - 1];
    if (!mirror.range().covers(range)) continue;
    if (mirror.serving(/*authenticated=*/true)) return &mirror;
    if (found == nullptr ||
        (mirror.state() == State::kFromDisk && found->state() == State::kLoading)) {
      found = &mirror;
    }
  }
  return found;
}

Mirrors::Mirrors(const MirrorsOptions& options) : demand(options.idle_ms), options_(options) {
  for (const std::string& prefix : options_.prefixes) {
    Mirror& mirror = *configured_.emplace_back(std::make_shared<Mirror>(Extent{prefix}));
    if (is_internal(mirror)) mirror.store.set_max_bytes(options_.max_bytes);
  }
  publish(configured_);
}

std::shared_ptr<const MirrorList> Mirrors::list() const {
  const MutexLock lock(mutex_);
  return list_;
}

void Mirrors::add(std::shared_ptr<Mirror> mirror) {
  const std::shared_ptr<const MirrorList> before = list();
  MirrorList::Items mirrors(before->begin(), before->end());
  mirrors.push_back(std::move(mirror));
  publish(std::move(mirrors));
}

void Mirrors::remove(const Mirror& mirror) {
  const std::shared_ptr<const MirrorList> before = list();
  MirrorList::Items mirrors(before->begin(), before->end());
  std::erase_if(mirrors, [&](const auto& each) { return each.get() == &mirror; });
  publish(std::move(mirrors));
}

void Mirrors::publish(MirrorList::Items mirrors) {
  auto list = std::make_shared<const MirrorList>(std::move(mirrors));
  {
    const MutexLock lock(mutex_);
    list_.swap(list);
    current_.store(list_.get());
  }
  listeners.ring();
}

void Mirrors::note_forwarded(Demand::Use use, const KeyRange& range, size_t bytes, Mirror* found,
                             const rpc::Metadata& metadata, uint64_t now_ms) {
  const bool authentication_is_off =
      found != nullptr && found->state() == State::kGuarded && credentials_in(metadata).empty();
  if (authentication_is_off) found->note_anonymous_client();
  if (!options_.automatic || use == Demand::Use::kNone) return;
  if (found != nullptr && found->automatic()) {
    if (found->condition().supply == Supply::kRefused || authentication_is_off) {
      found->retire(Retired::kCredentials);
      demand.keeper.ring();
    } else if (found->serving(/*authenticated=*/true) &&
               (!Demand::is_watch(use) || takes_watcher(*found, range, /*filtered=*/false,
                                                        use == Demand::Use::kResumingWatch))) {
      return demand.loans.lend(metadata, range, now_ms);
    }
  } else if (found != nullptr && !found->unusable()) {
    return;
  }
  demand.note(use, range, bytes, metadata, now_ms);
}

bool Mirrors::resumes(const rpc::Metadata& metadata) const {
  return options_.borrow_for_watches || etcd::resumes_with_new_token(metadata);
}

bool Mirrors::takes_watcher(const Mirror& mirror, const KeyRange& watched, bool filtered,
                            bool resumes) const {
  if (mirror.condition().supply == Supply::kRefused) return false;
  if (mirror.borrowed() && !resumes) return false;
  return !mirror.automatic() || (!filtered && watched.covers(mirror.range()));
}

std::optional<Caller> Mirrors::lister(const Mirror& mirror, uint64_t now_ms) const {
  return mirror.borrowed() ? demand.loans.covering(mirror.range(), now_ms) : mirror.own_caller();
}

std::optional<Caller> Mirrors::prober(const Mirror& mirror, uint64_t now_ms) const {
  return mirror.borrowed() ? demand.loans.within(etcd::kAllKeys, now_ms) : mirror.own_caller();
}

std::optional<Caller> Mirrors::likely_lister(const Mirror& mirror, uint64_t now_ms) const {
  std::optional<Caller> caller = lister(mirror, now_ms);
  if (caller) return caller;
  caller = demand.loans.within(mirror.range(), now_ms);
  if (caller) caller->refused = nullptr;  // its loan is still good for its own keys
  return caller;
}

size_t Mirrors::bytes() const {
  size_t sum = 0;
  const std::shared_ptr<const MirrorList> now = list();
  for (const auto& mirror : *now) sum += mirror->store.bytes();
  return sum;
}

size_t Mirrors::room_for(const Mirror& mirror) const {
  if (is_internal(mirror)) return options_.max_bytes;
  size_t taken = 0;
  for (const auto& other : configured_) {
    if (other.get() != &mirror) taken += other->store.bytes();
  }
  const size_t left = options_.max_bytes - std::min(options_.max_bytes, taken);
  return mirror.automatic() ? std::min(left, options_.max_bytes / kAutomaticShare) : left;
}

void Mirrors::suspect() {
  const std::shared_ptr<const MirrorList> now = list();
  for (const auto& mirror : *now) mirror->suspect();
}

void Mirrors::doubt() {
  const std::shared_ptr<const MirrorList> now = list();
  for (const auto& mirror : *now) mirror->doubt();
}

void Mirrors::compact(int64_t revision) {
  const std::shared_ptr<const MirrorList> now = list();
  for (const auto& mirror : *now) mirror->store.compact(revision);
}

}  // namespace gatehouse::mirror
