#include "proxy/mirror/mirror.h"

#include <algorithm>
#include <charconv>

#include "common/base/prefix.h"
#include "common/base/raise.h"
#include "common/codec/proto_fields.h"

namespace gatehouse::mirror {

std::string_view state_name(State state) {
  switch (state) {
    case State::kLoading:
      return "loading";
    case State::kFromDisk:
      return "from disk";
    case State::kDnsOnly:
      return "DNS only";
    case State::kServing:
      return "serving";
    case State::kGuarded:
      return "guarded";
    case State::kDenied:
      return "denied";
    case State::kTooLarge:
      return "too large";
  }
  return "";
}

int64_t version_number(std::string_view version) {
  int64_t parts[3] = {0, 0, 0};
  const char* at = version.data();
  const char* const end = at + version.size();
  for (int64_t& part : parts) {
    const auto [next, error] = std::from_chars(at, end, part);
    if (error != std::errc() || part < 0 || part > 999) return 0;
    at = next != end && *next == '.' ? next + 1 : end;
  }
  return parts[0] * 1'000'000 + parts[1] * 1'000 + parts[2];
}

std::string_view origin_name(Origin origin) {
  switch (origin) {
    case Origin::kConfigured:
      return "configured";
    case Origin::kReads:
      return "reads";
    case Origin::kWatchers:
      return "watchers";
  }
  return "";
}

Mirror::Mirror(Extent extent, Origin origin)
    : extent_(std::move(extent)),
      origin_(origin),
      key_(whole() ? std::string(1, '\0') : extent_.prefix),
      end_(extent_.one_key ? std::string() : prefix_end(extent_.prefix)),
      own_refused_(by_use() ? std::make_shared<std::atomic<bool>>(false) : nullptr) {}

void Mirror::suspect() {
  suspicions_.fetch_add(1, std::memory_order_acq_rel);
  State serving = State::kServing;
  if (state_.compare_exchange_strong(serving, State::kDenied)) tell();
}

void Mirror::doubt() {
  ++doubts_;
  wake_feed();
}

void Mirror::note_quorum(uint64_t now_ms) {
  if (!verified()) raise(disputed_until_ms_, now_ms + kTellMs);
}

void Mirror::set_verified(uint64_t doubts) {
  verified_doubts_.store(doubts);
  reloading_.store(false);
  if (verified()) disputed_until_ms_.store(0);
  tell();
}

void Mirror::set_reloading() {
  reloading_.store(true);
  tell();
}

void Mirror::mark_revisions() {
  written_.mark();
  wanted_.mark();
}

void Mirror::settle_revisions(int64_t cluster_revision) {
  written_.settle(cluster_revision);
  wanted_.settle(cluster_revision);
}

etcd::ResponseHeader Mirror::header(int64_t revision) const {
  return {.cluster_id = cluster_id(),
          .member_id = member_id(),
          .revision = revision,
          .raft_term = raft_term()};
}

int64_t Mirror::written(uint64_t now_ms) const {
  const uint64_t cut_off_ms = cut_off_since_ms();
  if (cut_off_ms != 0 && std::max(cut_off_ms, written_ms_.load()) + kTellMs <= now_ms) return 0;
  if (!can_reach() && written_ms_.load() + kTellMs <= now_ms) return 0;
  return written_.get();
}

void Mirror::confirm(int64_t revision, uint64_t asked_ms) {
  // What is from disk may be of another cluster, whose revisions say nothing about this one.
  if (serving(/*named=*/true) && has(revision)) raise(fresh_ms_, static_cast<int64_t>(asked_ms));
}

void Mirror::want(int64_t revision) {
  if (has(revision)) return;
  wanted_.note(revision);
  wake_feed();
}

void Mirror::wake_feed() {
  const MutexLock lock(mutex_);
  if (feed_ != nullptr) feed_->ring();
}

void Mirror::set_state(State state) {
  state_.store(state, std::memory_order_release);
  tell();
}

void Mirror::set_identity(uint64_t cluster_id, uint64_t member_id, uint64_t raft_term) {
  const bool another = cluster_id_.exchange(cluster_id, std::memory_order_relaxed) != cluster_id;
  member_id_.store(member_id, std::memory_order_relaxed);
  if (another) raft_term_.store(0, std::memory_order_relaxed);
  raise(raft_term_, raft_term);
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

Mirror* MirrorList::find(const KeyRange& range) const {
  // The last that begins at the range's key or before, and those that contain it: whatever has the
  // key is among them.
  const auto after = std::upper_bound(
      begin(), end(), range.key,
      [](std::string_view key, const auto& mirror) { return key < mirror->prefix(); });
  Mirror* found = nullptr;
  for (auto at = static_cast<size_t>(after - begin()); at != 0; at = outer_[at - 1]) {
    Mirror& mirror = *mirrors_[at - 1];
    if (!mirror.range().covers(range)) continue;
    if (mirror.serving(/*named=*/true)) return &mirror;
    if (found == nullptr ||
        (mirror.state() == State::kFromDisk && found->state() == State::kLoading)) {
      found = &mirror;
    }
  }
  return found;
}

Mirrors::Mirrors(const MirrorsOptions& options) : demand(options.idle_ms), options_(options) {
  MirrorList::Items mirrors;
  for (const std::string& prefix : options_.prefixes) {
    mirrors.push_back(std::make_shared<Mirror>(Extent{prefix}));
    if (serves_dns(*mirrors.back())) mirrors.back()->store.set_max_bytes(options_.max_bytes);
  }
  configured_ = mirrors;
  publish(std::move(mirrors));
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

void Mirrors::note_forwarded(Demand::Use use, const KeyRange& range, Mirror* found,
                             const rpc::Metadata& metadata, uint64_t now_ms) {
  if (!options_.by_use) return;
  if (found != nullptr && found->by_use()) {
    const bool authentication_is_off =
        found->state() == State::kGuarded && credentials_in(metadata).empty();
    if (found->stopped() || authentication_is_off) {
      found->retire();
      demand.keeper.ring();
    } else if (found->serving(/*named=*/true) &&
               (use != Demand::Use::kWatch || takes_watcher(*found, range))) {
      return demand.loans.lend(metadata, range, now_ms);
    }
  } else if (found != nullptr && !found->unusable()) {
    return;
  }
  demand.note(use, range, metadata, now_ms);
}

bool Mirrors::takes_watcher(const Mirror& mirror, const KeyRange& watched) const {
  if (mirror.locked_out() || (mirror.borrowed() && !may_borrow(Origin::kWatchers))) return false;
  return !mirror.binds_watchers() || watched.covers(mirror.range());
}

std::optional<Caller> Mirrors::lister(const Mirror& mirror, uint64_t now_ms) const {
  return mirror.borrowed() ? demand.loans.covering(mirror.range(), now_ms) : mirror.own_caller();
}

std::optional<Caller> Mirrors::prober(const Mirror& mirror, uint64_t now_ms) const {
  return mirror.borrowed() ? demand.loans.within(etcd::kAllKeys, now_ms) : mirror.own_caller();
}

size_t Mirrors::bytes() const {
  size_t sum = 0;
  const std::shared_ptr<const MirrorList> now = list();
  for (const auto& mirror : *now) sum += mirror->store.bytes();
  return sum;
}

size_t Mirrors::room_for(const Mirror& mirror) const {
  if (serves_dns(mirror)) return options_.max_bytes;
  size_t taken = 0;
  for (const auto& other : configured_) {
    if (other.get() != &mirror) taken += other->store.bytes();
  }
  const size_t left = options_.max_bytes - std::min(options_.max_bytes, taken);
  return mirror.by_use() ? std::min(left, options_.max_bytes / kPartByUse) : left;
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
