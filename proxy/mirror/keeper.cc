#include "proxy/mirror/keeper.h"

#include <algorithm>
#include <iterator>
#include <span>
#include <string>
#include <utility>

namespace gatehouse::mirror {

namespace {

constexpr size_t kMaxResting = 1024;
constexpr double kSmoothing = 0.2;
// Savings beyond this and the mirror's own size lapse, so that it notices when its use changes.
constexpr size_t kMaxCreditBytes = size_t{4} << 20;
// Watchers save their bytes only when their clients take them, some time after the mirror has.
constexpr size_t kMaxUndeliveredBytes = size_t{8} << 20;
// A mirror is in use once it has served this fraction of its size, or if it is small.
constexpr size_t kUsedShare = 4;

constexpr std::string_view kLarge = name_of(Forwarded::kLarge);
constexpr std::string_view kHot = name_of(Forwarded::kHot);
constexpr std::string_view kDenied = name_of(Forwarded::kDenied);
constexpr std::string_view kNoRoom = name_of(Forwarded::kRoom);
constexpr std::string_view kOld = name_of(Forwarded::kOld);

Origin origin_of(const Demand::Candidate& candidate) {
  if (!candidate.watched) return Origin::kReads;
  return candidate.resumes ? Origin::kResumingWatchers : Origin::kWatchers;
}

bool is_loading(const Mirror& mirror) { return mirror.automatic() && mirror.store.revision() == 0; }

bool has_bound_watchers(const Mirror& mirror) {
  return mirror.binds_watchers() && mirror.watchers() > 0;
}

}  // namespace

Keeper::Keeper(Mirrors& mirrors, upstream::Upstream& upstream, const Metrics& metrics,
               CopyDirectory* copies)
    : mirrors_(mirrors),
      upstream_(upstream),
      executor_(upstream.executor()),
      metrics_(metrics),
      context_{mirrors, upstream, metrics},
      timer_(executor_, [this] { look(); }),
      wake_(std::make_shared<Wake>(executor_, [this] { review(); })) {
  mirrors_.demand.keeper.add(wake_);
  const std::shared_ptr<const MirrorList> configured = mirrors_.list();
  for (const auto& mirror : *configured) {
    Kept& kept = keep(mirror);
    if (copies == nullptr) continue;
    const MirrorsOptions& options = mirrors_.options();
    kept.copy = std::make_unique<DiskCopy>(
        *mirror, *kept.feed, *copies, executor_, upstream_.logger(), metrics_,
        options.internal_is_public && mirror->prefix() == options.internal_prefix);
  }
  timer_.arm(kLookMs);
}

Keeper::~Keeper() {
  mirrors_.demand.keeper.remove(wake_);
  wake_->close();
}

Keeper::Kept& Keeper::keep(std::shared_ptr<Mirror> mirror, size_t max_list_bytes) {
  Kept kept;
  kept.feed = std::make_unique<Feed>(*mirror, context_, max_list_bytes);
  kept.mirror = std::move(mirror);
  kept.used_ms = executor_.now_ms();
  kept_.push_back(std::move(kept));
  return kept_.back();
}

int64_t Keeper::Kept::balance() const {
  return static_cast<int64_t>(mirror->saved_bytes() - mirror->received_bytes()) - written_off;
}

void Keeper::look() {
  timer_.arm(kLookMs);
  for (Kept& kept : kept_) observe(kept);
  make_room_for_internal();
  if (!mirrors_.options().automatic) return;
  mirrors_.demand.next_period();
  mirrors_.demand.loans.expire(executor_.now_ms());
  std::erase_if(resting_, [&](const Resting& one) { return one.until_ms <= executor_.now_ms(); });
  review();
  report_obstacles();
}

void Keeper::review() {
  for (size_t i = kept_.size(); i-- > 0;) {
    const std::string_view reason = reason_to_drop(kept_[i]);
    if (!reason.empty()) drop(i, reason);
  }
  make_room();
  std::ranges::move(mirrors_.demand.take(), std::back_inserter(candidates_));
  // Readers ask again, but watchers do not.
  std::stable_partition(candidates_.begin(), candidates_.end(),
                        [](const Demand::Candidate& one) { return one.watched; });
  std::erase_if(candidates_, [this](const Demand::Candidate& one) { return settle(one); });
}

void Keeper::observe(Kept& kept) {
  const uint64_t reads = kept.mirror->reads();
  const uint64_t changes = kept.mirror->changes();
  const uint64_t more_reads = reads - std::exchange(kept.seen_reads, reads);
  const uint64_t more_changes = changes - std::exchange(kept.seen_changes, changes);
  kept.reads += (static_cast<double>(more_reads) - kept.reads) * kSmoothing;
  kept.changes += (static_cast<double>(more_changes) - kept.changes) * kSmoothing;
  // The readers of a few keys get smaller mirrors once this one has gone, but not during an outage.
  const Mirror& mirror = *kept.mirror;
  const uint64_t served = mirror.saved_bytes() - kept.saved_when_used;
  const bool too_large = mirror.automatic() && upstream_.usable() &&
                         mirror.store.tree_bytes() > kSmallBytes + kUsedShare * served;
  if (mirror.watchers() > 0 || (more_reads > 0 && !too_large)) {
    kept.used_ms = executor_.now_ms();
    kept.saved_when_used += served;
  }
  const auto credit = static_cast<int64_t>(kMaxCreditBytes + mirror.store.tree_bytes());
  kept.written_off += std::max<int64_t>(kept.balance() - credit, 0);
}

std::string_view Keeper::reason_to_drop(const Kept& kept) const {
  const Mirror& mirror = *kept.mirror;
  if (!mirror.automatic()) return {};
  if (mirror.state() == State::kTooLarge) return kLarge;
  const bool old = mirror.version() != 0 && !mirror.whole() && !mirror.progress_trusted();
  if (mirror.relayed() || (old && !kept.for_linearizable)) return kOld;
  if (mirror.state() == State::kDenied && mirror.store.revision() == 0) return kDenied;
  if (mirror.retired() == Retired::kHistory) return "history";
  if (mirror.retired() == Retired::kCredentials) return "credentials";
  const uint64_t unused_ms = executor_.now_ms() - kept.used_ms;
  const bool observed = mirror.reads() == kept.seen_reads && mirror.watchers() == 0;
  if (observed && unused_ms >= mirrors_.options().idle_ms) return "idle";
  // Watchers take a moment to move to a new mirror.
  const bool watched =
      mirror.watchers() > 0 || (mirror.made_for_watchers() && unused_ms < 2 * kLookMs);
  const auto max_debt = static_cast<int64_t>(watched ? kMaxUndeliveredBytes : kSmallBytes);
  return kept.balance() < -max_debt && !has_bound_watchers(mirror) ? kHot : std::string_view();
}

// A feed checks its size only when it receives something, which an idle one may never do.
void Keeper::make_room_for_internal() {
  if (mirrors_.options().internal_prefix.empty()) return;
  while (true) {
    const Kept* largest = nullptr;
    for (const Kept& kept : kept_) {
      if (kept.mirror->automatic() || mirrors_.is_internal(*kept.mirror)) continue;
      if (largest == nullptr || kept.mirror->store.bytes() > largest->mirror->store.bytes()) {
        largest = &kept;
      }
    }
    if (largest == nullptr || !largest->feed->drop_if_too_large()) return;
  }
}

void Keeper::make_room() {
  const auto automatic = [this] { return std::span(kept_).last(automatic_mirrors()); };
  const auto is_full = [&] {
    size_t bytes = 0;
    for (const Kept& kept : automatic()) bytes += kept.mirror->store.bytes();
    return automatic_mirrors() > kMaxAutomatic ||
           (bytes > 0 && bytes > mirrors_.room_for(*kept_.back().mirror));
  };
  if (!is_full()) return;
  // Old values go first. Then the least used mirror does, and of equal ones the newest.
  for (Kept& kept : automatic()) kept.mirror->store.forget_before(kept.mirror->store.revision());
  const auto use = [](const Kept& kept) {
    return std::pair(has_bound_watchers(*kept.mirror),
                     kept.reads + static_cast<double>(kept.mirror->watchers()));
  };
  while (is_full()) {
    const std::span<Kept> all = automatic();
    const Kept& least = *std::ranges::min_element(all.rbegin(), all.rend(), {}, use);
    drop(static_cast<size_t>(&least - kept_.data()), kNoRoom);
  }
}

bool Keeper::settle(const Demand::Candidate& candidate) {
  if (executor_.now_ms() >= candidate.since_ms + Loans::kTermMs) return true;
  if (const Mirror* const existing = mirror_of(candidate)) return !is_loading(*existing);
  const bool useless = executor_.now_ms() < old_until_ms_ && !candidate.linearizable;
  if (useless || rests(candidate) || !has_place(candidate)) return true;
  const Origin origin = origin_of(candidate);
  auto mirror = std::make_shared<Mirror>(candidate.extent, origin);
  if (!can_load(*mirror, candidate.max_bytes)) return false;
  mirror->store.set_max_bytes(mirrors_.room_for(*mirror));  // its window does not make it too large
  std::erase_if(resting_, [&](const Resting& one) { return one.extent == candidate.extent; });
  mirrors_.demand.spend(candidate, mirror->range());
  mirrors_.add(mirror);
  Kept& kept = keep(std::move(mirror), candidate.max_bytes);
  kept.busy = candidate.busy_count > 0;
  kept.for_linearizable = candidate.linearizable;
  kept.reads = candidate.busy_count / Demand::kPeriodsToFade;  // as expected
  metrics_.made.with({origin_name(origin)}).add();
  LOG_DEBUG(upstream_.logger(), "started mirroring a frequently read range",
            {"prefix", candidate.extent.prefix}, {"one-key", candidate.extent.one_key},
            {"for", origin_name(origin)});
  return true;
}

bool Keeper::has_place(const Demand::Candidate& candidate) const {
  if (candidate.busy_count > 0) return true;
  if (automatic_mirrors() >= kMaxAutomatic - kReservedForBusy) return false;
  if (!candidate.extent.one_key) return true;
  const std::string_view directory = directory_of({candidate.extent.prefix, {}});
  const auto siblings = std::ranges::count_if(kept_, [&](const Kept& kept) {
    return kept.mirror->extent().one_key && directory_of(kept.mirror->range()) == directory;
  });
  return static_cast<size_t>(siblings) < kMaxKeysApart;
}

// One that serves the candidate, or is about to.
const Mirror* Keeper::mirror_of(const Demand::Candidate& candidate) const {
  for (const Kept& kept : kept_) {
    const Mirror& mirror = *kept.mirror;
    if (!mirror.extent().has(candidate.extent) || mirror.unusable()) continue;
    if (!candidate.watched || !mirror.automatic() || mirror.extent() == candidate.extent)
      return &mirror;
  }
  return nullptr;
}

bool Keeper::rests(const Demand::Candidate& candidate) const {
  return std::ranges::any_of(resting_, [&](const Resting& one) {
    // A range that contains it is no smaller, and does not change less.
    if (!candidate.extent.has(one.extent)) return false;
    if (one.reason == Forwarded::kLarge) return candidate.max_bytes <= one.max_list_bytes;
    if (one.reason == Forwarded::kRoom) return one.busy || candidate.busy_count == 0;
    // One client's narrow permission must not deprive another of a mirror.
    return one.reason != Forwarded::kDenied || !may_borrow(origin_of(candidate)) ||
           !mirrors_.demand.loans.covering(Mirror(candidate.extent).range(), executor_.now_ms());
  });
}

// Bounds the memory of the lists in flight, whose sizes are not known in advance.
bool Keeper::can_load(const Mirror& mirror, size_t max_list_bytes) const {
  const size_t room = mirrors_.room_for(mirror);
  const auto expected = [room](const Mirror& one, size_t limit) {
    constexpr size_t kValueBytes = size_t{1} << 20;
    return std::min(room, one.extent().one_key ? kValueBytes : limit);
  };
  size_t lists = 1;
  size_t bytes = expected(mirror, max_list_bytes);
  for (const Kept& kept : kept_) {
    if (!is_loading(*kept.mirror)) continue;
    ++lists;
    bytes += expected(*kept.mirror, kept.feed->max_list_bytes());
  }
  return lists <= kMaxLoading && bytes <= 2 * room;
}

void Keeper::report_obstacles() {
  Demand::Obstacles obstacles;
  for (const Resting& one : resting_) obstacles.by_prefix[one.extent.prefix] = one.reason;
  if (automatic_mirrors() >= kMaxAutomatic - kReservedForBusy) obstacles.general = Forwarded::kRoom;
  if (executor_.now_ms() < old_until_ms_) obstacles.general = Forwarded::kOld;
  mirrors_.demand.set_obstacles(std::move(obstacles));
  mirrors_.demand.count_only_linearizable(executor_.now_ms() < old_until_ms_);
}

void Keeper::drop(size_t at, std::string_view reason) {
  const std::shared_ptr<Mirror> mirror = kept_[at].mirror;
  const size_t max_list_bytes = kept_[at].feed->max_list_bytes();
  const bool busy = kept_[at].busy;
  const bool for_linearizable = kept_[at].for_linearizable;
  kept_.erase(kept_.begin() + static_cast<ptrdiff_t>(at));  // and with it the feed
  mirror->set_condition({.supply = Supply::kRefused}, executor_.now_ms());
  mirrors_.remove(*mirror);
  metrics_.dropped.with({reason}).add();
  LOG_DEBUG(upstream_.logger(), "stopped mirroring a range", {"prefix", mirror->prefix()},
            {"one-key", mirror->extent().one_key}, {"reason", reason});
  const uint64_t until_ms = executor_.now_ms() + kRestMs;
  if (reason == kOld) old_until_ms_ = until_ms;
  if (reason == kOld && mirror->made_for_watchers()) metrics_.unshared_by_release.add();
  if (reason == kDenied && !may_borrow(mirror->origin())) metrics_.unshared_by_client.add();
  for (const Forwarded lasting : {Forwarded::kLarge, Forwarded::kHot, Forwarded::kDenied,
                                  Forwarded::kRoom, Forwarded::kOld}) {
    if (name_of(lasting) != reason || (lasting == Forwarded::kOld && !for_linearizable)) continue;
    if (resting_.size() >= kMaxResting) resting_.erase(resting_.begin());
    resting_.push_back({mirror->extent(), lasting, max_list_bytes, busy, until_ms});
  }
}

void Keeper::describe(debug::Part& part) const {
  const uint64_t now = executor_.now_ms();
  const auto ago = [now](uint64_t then) { return now - std::min(now, then); };
  for (const Kept& kept : kept_) {
    if (!part.item()) continue;
    const Mirror& mirror = *kept.mirror;
    if (mirror.automatic()) {
      part.add_key(mirror.extent().one_key ? "key" : "prefix", mirror.prefix());
    } else {
      part.add("prefix", mirror.prefix());  // configured, and a label of the metrics
    }
    const Condition condition = mirror.condition();
    const bool stopped = mirror.automatic() && condition.supply == Supply::kRefused;
    const char* const credentials = mirror.borrowed() ? "client" : "proxy";
    part.add("state", state_name(condition.state()))
        .add("made_for", origin_name(mirror.origin()))
        .add("credentials", stopped ? "none" : credentials)
        .add("revision", mirror.store.revision())
        .add("window_from", mirror.store.oldest() + 1);
    const bool is_public = condition.audience == Audience::kAnyone || mirror.store.revision() == 0;
    part.add_size("keys", mirror.store.view()->tree.size(), is_public)
        .add_size("bytes", mirror.store.bytes(), is_public)
        .add("reads", mirror.reads())
        .add("reads_a_second", static_cast<uint64_t>(kept.reads + 0.5))
        .add("watchers", mirror.watchers())
        .add("changes_a_second", static_cast<uint64_t>(kept.changes + 0.5))
        .add("used_ms_ago", ago(kept.used_ms))
        .add("confirmed_ms_ago", static_cast<int64_t>(now) - mirror.fresh_ms());
    if (const uint64_t since = mirror.cut_off_since_ms(); since != 0) {
      part.add("cut_off_for_ms", ago(since));
    }
  }
  for (const Resting& one : resting_) {
    if (!part.item()) continue;
    part.add_key(one.extent.one_key ? "key" : "prefix", one.extent.prefix)
        .add("state", "passes through")
        .add("because", name_of(one.reason))
        .add("for_ms", one.until_ms - std::min(now, one.until_ms));
  }
}

}  // namespace gatehouse::mirror
