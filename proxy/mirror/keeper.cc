#include "proxy/mirror/keeper.h"

#include <algorithm>
#include <string>
#include <utility>

namespace gatehouse::mirror {

namespace {

constexpr size_t kMaxResting = 256;
constexpr double kSmoothing = 0.2;
// Below so many changes a second a mirror costs next to nothing.
constexpr double kFewChanges = 10;

constexpr std::string_view kIdle = "idle";
constexpr std::string_view kLarge = "large";
constexpr std::string_view kHot = "hot";
constexpr std::string_view kDenied = "denied";
constexpr std::string_view kNoRoom = "room";
constexpr std::string_view kWithin = "within";
constexpr std::string_view kOld = "old";

}  // namespace

Keeper::Keeper(Mirrors& mirrors, upstream::Upstream& upstream, const Metrics& metrics,
               CopyDirectory* copies)
    : mirrors_(mirrors),
      upstream_(upstream),
      executor_(upstream.executor()),
      metrics_(metrics),
      revisions_(upstream),
      timer_(executor_, [this] { look(); }) {
  const std::shared_ptr<const MirrorList> configured = mirrors_.list();
  for (const auto& mirror : *configured) {
    Kept& kept = keep(mirror);
    if (copies == nullptr) continue;
    kept.copy = std::make_unique<DiskCopy>(*mirror, *kept.feed, *copies, executor_,
                                           upstream_.logger(), metrics_);
  }
  timer_.arm(kLookMs);
}

Keeper::Kept& Keeper::keep(std::shared_ptr<Mirror> mirror) {
  Kept kept;
  kept.feed = std::make_unique<Feed>(*mirror, mirrors_, upstream_, revisions_, metrics_);
  kept.mirror = std::move(mirror);
  kept.made_ms = executor_.now_ms();
  kept.used_ms = kept.made_ms;
  kept_.push_back(std::move(kept));
  return kept_.back();
}

void Keeper::look() {
  timer_.arm(kLookMs);
  for (Kept& kept : kept_) observe(kept);
  make_room_for_dns();
  if (!mirrors_.options().by_use) return;
  if (++looks_ % kLooksToFade == 0) mirrors_.census.fade();
  std::erase_if(resting_, [&](const Resting& one) { return one.until_ms <= executor_.now_ms(); });
  for (size_t i = kept_.size(); i-- > 0;) {
    const std::string_view reason = reason_to_drop(kept_[i]);
    if (!reason.empty()) drop(i, reason);
  }
  make_room();
  make_one();
}

void Keeper::observe(Kept& kept) {
  const uint64_t reads = kept.mirror->reads();
  const uint64_t changes = kept.mirror->changes();
  const uint64_t more_reads = reads - std::exchange(kept.seen_reads, reads);
  const uint64_t more_changes = changes - std::exchange(kept.seen_changes, changes);
  kept.reads += (static_cast<double>(more_reads) - kept.reads) * kSmoothing;
  kept.changes += (static_cast<double>(more_changes) - kept.changes) * kSmoothing;
  if (more_reads > 0 || kept.mirror->watchers() > 0) kept.used_ms = executor_.now_ms();
}

std::string_view Keeper::reason_to_drop(const Kept& kept) const {
  const Mirror& mirror = *kept.mirror;
  if (!mirror.by_use()) return {};
  if (mirror.state() == State::kTooLarge) return kLarge;
  if (mirror.version() != 0 && !mirror.can_reach()) return kOld;
  if (mirror.state() == State::kDenied && mirror.store.revision() == 0) return kDenied;
  const uint64_t now = executor_.now_ms();
  if (now - kept.used_ms >= mirrors_.options().idle_ms) return kIdle;
  if (now - kept.made_ms >= kJudgeMs && mirror.watchers() == 0 && kept.changes > kFewChanges &&
      kept.changes > kChangesPerRead * kept.reads) {
    return kHot;
  }
  // Merging would move its watchers to a member, where they do not learn of a restore.
  if (mirror.watchers() > 0) return {};
  for (const Kept& other : kept_) {
    if (&other == &kept || !other.mirror->serving(/*named=*/true)) continue;
    if (other.mirror->extent().has(mirror.extent())) return kWithin;
  }
  return {};
}

// A feed checks its size only when it receives something, which an idle one may never do.
void Keeper::make_room_for_dns() {
  if (mirrors_.options().dns_prefix.empty()) return;
  while (true) {
    const Kept* largest = nullptr;
    for (const Kept& kept : kept_) {
      if (kept.mirror->by_use() || mirrors_.serves_dns(*kept.mirror)) continue;
      if (largest == nullptr || kept.mirror->store.bytes() > largest->mirror->store.bytes()) {
        largest = &kept;
      }
    }
    if (largest == nullptr || !largest->feed->drop_if_too_large()) return;
  }
}

void Keeper::make_room() {
  while (true) {
    size_t count = 0;
    size_t bytes = 0;
    size_t least = 0;
    const auto use = [](const Kept& kept) {
      return kept.reads + static_cast<double>(kept.mirror->watchers());
    };
    for (size_t i = 0; i < kept_.size(); ++i) {
      if (!kept_[i].mirror->by_use()) continue;
      if (count++ == 0 || use(kept_[i]) < use(kept_[least])) least = i;
      bytes += kept_[i].mirror->store.bytes();
    }
    if (count == 0) return;
    if (count <= kMaxByUse && bytes <= mirrors_.room_for(*kept_[least].mirror)) return;
    drop(least, kNoRoom);
  }
}

void Keeper::make_one() {
  if (executor_.now_ms() < old_until_ms_) return;
  for (const Census::Candidate& candidate : mirrors_.census.candidates(kReads, kWatchers)) {
    const std::optional<Extent> extent = choose(candidate);
    if (!extent) continue;
    mirrors_.census.forget(candidate.directory);
    const Origin origin = candidate.watched ? Origin::kWatchers : Origin::kReads;
    auto mirror = std::make_shared<Mirror>(*extent, origin);
    mirrors_.add(mirror);
    // As it will be used, going by what has led to it.
    keep(std::move(mirror)).reads = candidate.count / kLooksToFade;
    metrics_.made.with({origin_name(origin)}).add();
    LOG_INFO(upstream_.logger(), "started mirroring a frequently read range",
             {"prefix", extent->prefix}, {"one-key", extent->one_key},
             {"for", origin_name(origin)});
    return;
  }
}

std::optional<Extent> Keeper::choose(const Census::Candidate& candidate) const {
  const Extent directory{candidate.directory};
  if (!candidate.key.empty()) {
    const auto keys = std::count_if(kept_.begin(), kept_.end(), [&](const Kept& kept) {
      return kept.mirror->by_use() && kept.mirror->extent().one_key &&
             directory_of(kept.mirror->range()) == candidate.directory;
    });
    const Extent key{candidate.key, true};
    const bool enough = static_cast<size_t>(keys) >= kMaxKeys && may_make(directory);
    if (!enough && may_make(key)) return key;
  }
  if (may_make(directory)) return directory;
  return std::nullopt;
}

bool Keeper::may_make(const Extent& extent) const {
  // With more keys it is no smaller, nor does it change less.
  const bool rests = std::any_of(resting_.begin(), resting_.end(),
                                 [&](const Resting& one) { return extent.has(one.extent); });
  return !rests && std::none_of(kept_.begin(), kept_.end(), [&](const Kept& kept) {
    return kept.mirror->state() != State::kTooLarge && kept.mirror->extent().has(extent);
  });
}

void Keeper::drop(size_t at, std::string_view reason) {
  const std::shared_ptr<Mirror> mirror = kept_[at].mirror;
  kept_.erase(kept_.begin() + static_cast<ptrdiff_t>(at));  // and with it the feed
  mirror->set_state(State::kLoading);
  mirrors_.remove(*mirror);
  metrics_.dropped.with({reason}).add();
  LOG_INFO(upstream_.logger(), "stopped mirroring a range", {"prefix", mirror->prefix()},
           {"one-key", mirror->extent().one_key}, {"reason", reason});
  const uint64_t until_ms = executor_.now_ms() + kRestMs;
  if (reason == kOld) old_until_ms_ = until_ms;
  if (reason == kIdle || reason == kWithin || reason == kOld) return;
  if (resting_.size() >= kMaxResting) resting_.erase(resting_.begin());
  resting_.push_back({mirror->extent(), reason, until_ms});
}

void Keeper::tell(debug::Part& part) const {
  const uint64_t now = executor_.now_ms();
  const auto ago = [now](uint64_t then) { return now - std::min(now, then); };
  for (const Kept& kept : kept_) {
    if (!part.item()) continue;
    const Mirror& mirror = *kept.mirror;
    if (mirror.by_use()) {
      part.add_key(mirror.extent().one_key ? "key" : "prefix", mirror.prefix());
    } else {
      part.add("prefix", mirror.prefix());  // configured, and a label of the metrics
    }
    part.add("state", state_name(mirror.state()))
        .add("made_for", origin_name(mirror.origin()))
        .add("revision", mirror.store.revision())
        .add("window_from", mirror.store.oldest() + 1)
        .add("keys", mirror.store.view()->tree.size())
        .add("bytes", mirror.store.bytes())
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
        .add("because", one.reason)
        .add("for_ms", one.until_ms - std::min(now, one.until_ms));
  }
}

}  // namespace gatehouse::mirror
