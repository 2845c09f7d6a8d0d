#include "member/autopilot/policy.h"

#include <algorithm>
#include <utility>

#include "common/base/hex.h"
#include "common/codec/crc32c.h"

namespace gatehouse::autopilot {

namespace {

using autopilotpb::MemberReport;
using Kind = Action::Kind;

// NOSPACE is cleared below this share of the quota, so that the next write does not raise it again.
constexpr uint64_t kRoomPercent = 90;
constexpr uint64_t kNearQuotaPercent = 80;
constexpr uint64_t kLargeDatabaseBytes = 100 * kMiB;
// The unused share of a database at which defragmentation pays.
constexpr uint64_t kUnusedPercentIfLarge = 45;
constexpr uint64_t kUnusedPercentNearQuota = 25;
constexpr uint64_t kUnusedPercentIfFull = 5;
constexpr uint64_t kDefragmentPauseMs = 600'000;
constexpr uint64_t kDefragmentPauseIfFullMs = 5'000;
constexpr uint64_t kDefragmentRetryMs = 60'000;
// What a defragmentation leaves free for deletes while other writes are refused.
constexpr uint64_t kEmergencyReserveBytes = 32 * kMiB;
// The log may need another segment while a member catches up.
constexpr uint64_t kCatchUpMarginBytes = 80 * kMiB;
// A new log begins with two segments.
constexpr uint64_t kNewLogBytes = 128 * kMiB;

Action blocked(std::string reason) { return {Kind::kWait, 0, std::move(reason)}; }

std::string shortfall(uint64_t free_bytes, uint64_t needed_bytes) {
  return "(" + std::to_string(free_bytes / kMiB) + " MiB free, " +
         std::to_string((needed_bytes + kMiB - 1) / kMiB) + " MiB needed)";
}

bool reaches(uint64_t part, uint64_t percent, uint64_t whole) {
  return whole != 0 && part >= whole / 100 * percent;
}

bool healthy(const ClusterState& state, const MemberState& each) {
  if (!each.report) return each.unmanaged && each.connected;
  return each.report->working() && !each.report->stuck() &&
         each.report->applied_index() >= state.settled_index;
}

template <typename Predicate>
size_t count_voters(const ClusterState& state, Predicate matches) {
  return static_cast<size_t>(std::ranges::count_if(state.members, [&](const MemberState& each) {
    return !each.member.is_learner && matches(each);
  }));
}

size_t voters(const ClusterState& state) {
  return count_voters(state, [](const MemberState&) { return true; });
}

size_t healthy_voters(const ClusterState& state) {
  return count_voters(state, [&](const MemberState& each) { return healthy(state, each); });
}

const MemberState* find_member(const ClusterState& state, uint64_t id) {
  for (const MemberState& each : state.members) {
    if (each.member.id == id) return &each;
  }
  return nullptr;
}

// --- Membership

// A member that cannot store the memory must not block repairs in a mixed cluster.
bool is_remembered(const ClusterState& state) {
  return majority_stores(state, state.control) ||
         count_voters(state, [&](const MemberState& each) {
           return each.report && !includes(each.report->control(), state.control);
         }) == 0;
}

// A replacement is counted before it begins, so that no crash can hide it from the limit.
Action within_limit(const ClusterState& state, const MemberState& former, Action replacement) {
  const uint64_t id = former.member.id;
  const std::string name = display_name(former.member);
  if (has_replacement(state.control, id)) {
    if (is_remembered(state)) return replacement;
    return blocked("the replacement of " + name + " cannot be recorded. Check the members' disks");
  }
  if (may_replace(state.control, name, voters(state), state.unix_ms)) {
    return {Kind::kCountReplacement, id, replacement.reason};
  }
  std::string reason =
      name + " is not replaced (" + replacement.reason +
      ") because there were too many replacements within 24 hours. Check --data-dir "
      "and the volumes of all members, then run `gatehousectl autopilot resume`";
  if (state.control.limit_reached()) return blocked(std::move(reason));
  return {Kind::kStopReplacing, id, std::move(reason)};
}

// Silence is never a reason for removal: the process at the member's own URL must ask for it.
bool asks_to_replace(const autopilotpb::Candidate& candidate, const MemberState& former) {
  return candidate.replaces() == former.member.id && !former.report && !former.unmanaged &&
         has_any_url(former.member, urls_of(candidate));
}

Action promote_learner(const ClusterState& state) {
  for (const MemberState& each : state.members) {
    if (each.member.is_learner && is_promotable(each.member.id) && each.member.started() &&
        each.report && each.connected && healthy(state, each) &&
        includes(each.report->control(), state.control)) {
      return {Kind::kPromote, each.member.id, "it has caught up with the leader"};
    }
  }
  return {};
}

Action admit(const ClusterState& state, size_t index) {
  const autopilotpb::Candidate& candidate = state.candidates[index];
  std::string learners;
  uint64_t database_bytes = 0;
  for (const MemberState& each : state.members) {
    if (has_any_url(each.member, urls_of(candidate))) return {};
    if (each.report) database_bytes = std::max(database_bytes, each.report->database_bytes());
    if (!each.member.is_learner) continue;
    if (is_promotable(each.member.id) && each.report) return {};  // one transfer at a time
    learners += (learners.empty() ? "" : ", ") + display_name(each.member);
  }
  if (state.members.size() - voters(state) >= state.max_learners) {
    return blocked(candidate.name() + " cannot join because --max-learners is reached (" +
                   learners + "). Promote or remove a learner, or raise the limit on all members");
  }
  if (candidate.usable_bytes() < database_bytes) {
    return blocked(candidate.name() + " cannot join because its disk has no room for the " +
                   "database beyond the reserve " +
                   shortfall(candidate.usable_bytes(), database_bytes) +
                   ". Free space there; set-aside-* directories hold its former data");
  }
  return {Kind::kAddLearner, 0, candidate.reason(), index};
}

Action remove_replaced(const ClusterState& state) {
  Action waiting;
  for (size_t i = 0; i < state.candidates.size(); ++i) {
    const autopilotpb::Candidate& candidate = state.candidates[i];
    const MemberState* former = find_member(state, candidate.replaces());
    if (former == nullptr || !asks_to_replace(candidate, *former)) continue;
    // The old ID stays until its successor can be admitted: its data may yet come back.
    ClusterState without = state;
    without.members.erase(without.members.begin() + (former - state.members.data()));
    Action action = admit(without, i);
    if (action.kind == Kind::kAddLearner) {
      action = within_limit(state, *former, {Kind::kRemove, former->member.id, candidate.reason()});
    }
    if (action.kind == Kind::kNone) continue;
    if (action.kind != Kind::kWait) return action;
    waiting = std::move(action);
  }
  return waiting;
}

Action add_learner(const ClusterState& state) {
  Action waiting;
  for (size_t i = 0; i < state.candidates.size(); ++i) {
    Action action = admit(state, i);
    if (action.kind == Kind::kAddLearner) return action;
    if (waiting.kind == Kind::kNone) waiting = std::move(action);
  }
  return waiting;
}

// --- Corruption

// It was removed, or has given up its data.
bool is_gone(const ClusterState& state, uint64_t id) {
  const MemberState* member = find_member(state, id);
  return member == nullptr || std::ranges::any_of(state.candidates, [&](const auto& candidate) {
           return asks_to_replace(candidate, *member);
         });
}

bool is_verified(const MemberState& each) { return each.report && each.report->verified(); }

// The alarm does not identify the culprit: a corrupt leader may blame its followers. A member
// whose checksums fail has no hash, and leaves by itself.
Action resolve_corruption(const ClusterState& state) {
  if (!state.hashed) return {Kind::kCompareHashes, 0, ""};
  const auto comparable = [&](const MemberState& each) {
    return each.hash && healthy(state, each);
  };
  const auto votes_for = [&](const MemberState& one) {
    return count_voters(
        state, [&](const MemberState& each) { return comparable(each) && each.hash == one.hash; });
  };
  const auto winner = std::ranges::find_if(
      state.members, [&](const MemberState& each) { return votes_for(each) > voters(state) / 2; });
  if (winner == state.members.end()) {
    return blocked(
        "CORRUPT is raised and no majority has the same data. Start all members; if their hashes "
        "still differ, restore the cluster from a backup");
  }
  const size_t votes = votes_for(*winner);
  const auto agrees = [&](const MemberState& each) {
    return comparable(each) && each.hash == winner->hash;
  };
  // Any number of databases without checksums may be copies of one that was damaged.
  const bool witnessed = count_voters(state, [&](const MemberState& each) {
                           return agrees(each) && is_verified(each);
                         }) > 0;
  for (const MemberState& each : state.members) {
    if (!comparable(each) || agrees(each) || !is_verified(each)) continue;
    return blocked(display_name(each.member) +
                   " differs from the majority although its checksums are valid, so nobody is "
                   "replaced. Save a snapshot of each member, compare their keys, and replace the "
                   "wrong members or restore a backup");
  }
  const std::string tally =
      std::to_string(votes) + " of " + std::to_string(voters(state)) + " voters";
  for (const MemberState& each : state.members) {
    if (!comparable(each) || each.hash == winner->hash) continue;
    if (!witnessed) {
      return blocked(display_name(each.member) +
                     " differs from a majority whose data is not covered by checksums, "
                     "so either side may be corrupt. Compare their keys and replace the wrong "
                     "members, or restore a backup");
    }
    if (each.report) {
      return within_limit(
          state, each, {Kind::kReplace, each.member.id, "its hash differs from that of " + tally});
    }
    return blocked(display_name(each.member) + " is corrupt and does not run --autopilot. " +
                   "Replace it with `gatehousectl member remove` and `member add`");
  }
  const bool all_compared = count_voters(state, [&](const MemberState& each) {
                              return !agrees(each) && !is_gone(state, each.member.id);
                            }) == 0;
  // If every member that is left was blamed, the culprit may be their absent accuser.
  const bool vouched =
      count_voters(state, [&](const MemberState& each) {
        return agrees(each) && std::ranges::count(state.corrupt, each.member.id) == 0;
      }) > 0;
  for (const uint64_t id : state.corrupt) {
    const bool cleared = id == 0 ? all_compared
                                 : is_gone(state, id) || (agrees(*find_member(state, id)) &&
                                                          (all_compared || vouched));
    if (cleared) {
      return {Kind::kClearCorrupt, id, tally + " have the same hash, and no member differs"};
    }
  }
  for (const MemberState& each : state.members) {
    if (!each.report || each.report->working()) continue;
    return blocked(
        "CORRUPT stays raised because " + display_name(each.member) +
        " is running but does not follow the leader. Its log has the reason. If it has writes that "
        "the leader lacks, save a snapshot of it, then restart it with an empty data directory");
  }
  return blocked(
      "CORRUPT stays raised until every member has been compared. Start or remove the members that "
      "are down");
}

// --- Space

uint64_t unused_bytes(const MemberReport& report) {
  return report.database_bytes() - std::min(report.database_bytes(), report.in_use_bytes());
}

bool majority_has_room(const ClusterState& state) {
  return count_voters(state, has_room) > voters(state) / 2;
}

bool stops_writes(const ClusterState& state, const MemberState& each) {
  if (!each.report) return false;
  const MemberReport& report = *each.report;
  const bool spared = each.member.is_learner || majority_has_room(state);
  if (report.disk_low() || report.standby()) return !spared;
  return reaches(report.database_bytes(), kRoomPercent, report.quota_bytes());
}

bool defragment_pays(const MemberReport& report, bool nospace) {
  const uint64_t size = report.database_bytes();
  const auto unused = [&](uint64_t percent) {
    return reaches(unused_bytes(report), percent, size);
  };
  // The old file exists until the copy is complete.
  const uint64_t reserve = nospace ? kEmergencyReserveBytes : report.reserve_bytes();
  if (report.free_bytes() < report.in_use_bytes() + reserve) return false;
  if (nospace) {
    const uint64_t pause_ms =
        report.defragment_failed() ? kDefragmentRetryMs : kDefragmentPauseIfFullMs;
    const bool over_quota = reaches(size, kRoomPercent, report.quota_bytes());
    return report.since_defragment_ms() >= pause_ms && unused(kUnusedPercentIfFull) &&
           (over_quota || (report.disk_low() && unused_bytes(report) >= kMiB));
  }
  if (report.since_defragment_ms() < kDefragmentPauseMs) return false;
  return (size >= kLargeDatabaseBytes && unused(kUnusedPercentIfLarge)) ||
         (reaches(size, kNearQuotaPercent, report.quota_bytes()) &&
          unused(kUnusedPercentNearQuota));
}

Action compact_expired(const ClusterState& state) {
  if (state.nospace.empty() || state.compactable == 0) return {};
  return {Kind::kCompact, 0,
          "NOSPACE is raised, and the history before revision " +
              std::to_string(state.compactable) + " is past --auto-compaction-retention"};
}

Action defragment_next(const ClusterState& state) {
  const bool nospace = !state.nospace.empty();
  const bool all_healthy = healthy_voters(state) == voters(state);
  Action action;
  for (const MemberState& each : state.members) {
    if (!each.report || !(healthy(state, each) || each.report->standby())) continue;
    const bool urgent = nospace || each.report->disk_low();
    if (!(urgent || all_healthy) || each.report->defragmenting() ||
        !defragment_pays(*each.report, urgent))
      continue;
    action = {Kind::kDefragment, each.member.id,
              std::to_string(unused_bytes(*each.report)) + " of " +
                  std::to_string(each.report->database_bytes()) + " bytes are unused"};
    if (each.member.id != state.leader) break;  // the leader goes last
  }
  return action;
}

Action resolve_nospace(const ClusterState& state) {
  if (state.nospace.empty()) return {};
  for (const MemberState& each : state.members) {
    if (!stops_writes(state, each)) continue;
    return blocked("writes are refused because " + display_name(each.member) +
                   (each.report->disk_low() || each.report->standby()
                        ? " is low on disk space. Free space there"
                        : " has reached its quota. Raise --quota-backend-bytes") +
                   ", or compact and delete keys as in docs/recovery.md#full-quota");
  }
  Action waiting;
  for (const uint64_t id : state.nospace) {
    // A member that is down must not block writes. It raises its alarm again when it returns.
    const MemberState* owner = find_member(state, id);
    if (owner == nullptr || owner->report || !(owner->connected || owner->unmanaged)) {
      const bool recovered = owner != nullptr && has_room(*owner);
      return {Kind::kClearNoSpace, id,
              recovered ? "there is room on disk and within the quota"
                        : "the other members have room and can write without it"};
    }
    waiting = blocked(display_name(owner->member) + " raised NOSPACE and does not report to the " +
                      "autopilot. Run `gatehousectl defrag` on it, then `alarm disarm`");
  }
  return waiting;
}

Action report_standby(const ClusterState& state) {
  for (const MemberState& each : state.members) {
    if (!each.report || !each.report->standby()) continue;
    return blocked(display_name(each.member) +
                   " is low on disk space and on standby. Free space there, "
                   "enough for its reserve and a second copy of the database");
  }
  return {};
}

Action next_repair(const ClusterState& state) {
  const size_t voting = count_voters(state, [&](const MemberState& each) {
    return healthy(state, each) || (each.report && each.report->working() && each.report->stuck());
  });
  if (state.leader == 0 || voting <= voters(state) / 2) {
    return blocked(
        "there is no healthy majority. Start the members that are down. If a majority has lost its "
        "data, restore every member from a survivor's snapshot or a backup, as in "
        "docs/recovery.md#lost-majority");
  }
  for (const MemberState& each : state.members) {
    if (each.report && each.report->defragmenting() && each.report->working()) return {};
  }
  Action waiting = remove_replaced(state);
  if (waiting.kind != Kind::kNone && waiting.kind != Kind::kWait) return waiting;
  // No member is added meanwhile: it could receive the corrupt copy.
  if (!state.corrupt.empty()) return resolve_corruption(state);

  for (const auto rule : {report_standby, promote_learner, add_learner, compact_expired,
                          defragment_next, resolve_nospace}) {
    Action action = rule(state);
    if (action.kind == Kind::kNone) continue;
    if (action.kind != Kind::kWait) return action;
    waiting = std::move(action);
  }
  return waiting;
}

}  // namespace

Action decide(const ClusterState& state) {
  Action action = next_repair(state);
  if (!state.control.paused() || action.kind == Kind::kNone || action.kind == Kind::kWait ||
      action.kind == Kind::kCompareHashes) {
    return action;
  }
  // Members raise NOSPACE during a pause too, and it must not outlast its cause.
  if (Action clear = resolve_nospace(state); clear.kind == Kind::kClearNoSpace) return clear;
  // Routine maintenance is no reason for an alert.
  if (action.kind == Kind::kDefragment && state.nospace.empty()) return report_standby(state);
  const MemberState* member = find_member(state, action.member);
  return blocked("the autopilot is paused, and a repair is due (" +
                 (member != nullptr ? display_name(member->member) + ": " : "") + action.reason +
                 "). Run `gatehousectl autopilot resume`");
}

std::string obstacle_to_rejoin(const ClusterState& state) {
  const MemberState* self = find_member(state, state.self);
  if (self == nullptr || !self->report || self->member.is_learner || voters(state) == 1) return "";
  const MemberReport& own = *self->report;
  const std::string name = display_name(self->member);
  const std::string prefix = name + " is damaged and keeps its vote, because ";
  if (state.control.paused()) {
    return prefix + "the autopilot is paused. Run `gatehousectl autopilot resume`";
  }
  if (!has_replacement(state.control, state.self) &&
      !may_replace(state.control, name, voters(state), state.unix_ms)) {
    return prefix +
           "there were too many replacements within 24 hours. Check the disks of all members, then "
           "run `gatehousectl autopilot resume`";
  }
  // A stuck member applies nothing, so it would never see a learner's promotion.
  const auto learners = std::ranges::count_if(state.members, [&](const MemberState& each) {
    return each.member.is_learner && !(own.stuck() && is_promotable(each.member.id));
  });
  if (static_cast<size_t>(learners) >= state.max_learners) {
    return prefix + "--max-learners is reached. Promote or remove a learner" +
           (own.stuck() ? ", then restart " + name : "");
  }
  const uint64_t needed = own.database_bytes() + own.reserve_bytes() + kNewLogBytes;
  if (own.free_bytes() < needed) {
    return prefix +
           "its disk has no room for a new copy of the database, a new log and the reserve " +
           shortfall(own.free_bytes(), needed) + ". Free space there";
  }
  return "";
}

bool majority_stores(const ClusterState& state, const Control& control) {
  return count_voters(state, [&](const MemberState& each) {
           return each.report && includes(each.report->control(), control);
         }) > voters(state) / 2;
}

bool has_room(const MemberState& each) {
  if (!each.report) return each.unmanaged && each.connected;
  return each.report->working() && !each.report->disk_low();
}

SpaceRole space_role(const ClusterState& state) {
  const MemberState* self = find_member(state, state.self);
  if (self == nullptr || !self->report) return SpaceRole::kNormal;
  const MemberReport& own = *self->report;
  if (!own.disk_low() && !own.standby()) return SpaceRole::kNormal;
  const MemberReport* newest = &own;
  for (const MemberState& each : state.members) {
    if (each.report && each.report->applied_index() > newest->applied_index())
      newest = &*each.report;
  }
  // Catching up takes a second database, or else the missed writes in both the log and the
  // database.
  const uint64_t growth = std::max(newest->in_use_bytes(), own.in_use_bytes()) - own.in_use_bytes();
  const bool needs_snapshot = newest->applied_index() > own.applied_index() + state.catchup_entries;
  const bool can_catch_up =
      !own.standby() ||
      own.free_bytes() >=
          (needs_snapshot ? newest->database_bytes() : 2 * growth) + kCatchUpMarginBytes;
  if (!own.disk_low() && can_catch_up) return SpaceRole::kNormal;

  if (!self->member.is_learner && !majority_has_room(state)) {
    const size_t others = count_voters(state, [&](const MemberState& each) {
      return &each != self && (has_room(each) || (each.report && each.report->working()));
    });
    // It needs the deletes that will end the shortage, and the others may need it for a quorum.
    if (!can_catch_up && others > voters(state) / 2) return SpaceRole::kStandby;
    return own.disk_low() ? SpaceRole::kRefuseWrites : SpaceRole::kNormal;
  }
  // The others have deleted so much that catching up and defragmenting will make room.
  const uint64_t wanted = own.reserve_bytes() + own.reserve_bytes() / 8;
  const bool will_shrink =
      own.free_bytes() < wanted &&
      own.free_bytes() + own.database_bytes() >= wanted + newest->in_use_bytes() &&
      own.free_bytes() >= newest->in_use_bytes() + kCatchUpMarginBytes;
  return will_shrink && can_catch_up ? SpaceRole::kNormal : SpaceRole::kStandby;
}

const MemberState* coordinator(const ClusterState& state) {
  const MemberState* leader = find_member(state, state.leader);
  if (leader == nullptr || !leader->unmanaged) return leader;
  for (const MemberState& each : state.members) {
    if (!each.member.is_learner && each.report && healthy(state, each)) return &each;
  }
  return nullptr;
}

std::string_view action_name(Action::Kind kind) {
  switch (kind) {
    case Kind::kNone:
      return "none";
    case Kind::kWait:
      return "wait";
    case Kind::kCompareHashes:
      return "compare-hashes";
    case Kind::kCountReplacement:
      return "count-replacement";
    case Kind::kStopReplacing:
      return "stop-replacing";
    case Kind::kReplace:
      return "replace";
    case Kind::kRemove:
      return "remove";
    case Kind::kAddLearner:
      return "add-learner";
    case Kind::kPromote:
      return "promote";
    case Kind::kCompact:
      return "compact";
    case Kind::kDefragment:
      return "defragment";
    case Kind::kRaiseNoSpace:
      return "raise-nospace";
    case Kind::kClearNoSpace:
      return "clear-nospace";
    case Kind::kClearCorrupt:
      return "clear-corrupt";
  }
  return {};
}

uint64_t promotable_id(uint64_t random) {
  const auto low = static_cast<uint32_t>(random);
  return uint64_t{codec::crc32c("autopilot " + std::to_string(low), 0)} << 32 | low;
}

bool is_promotable(uint64_t id) { return promotable_id(id) == id; }

std::string display_name(const membership::Member& member) {
  return member.started() ? member.name : to_hex(member.id);
}

bool has_any_url(const membership::Member& member, const std::vector<std::string>& urls) {
  return std::ranges::find_first_of(member.peer_urls, urls) != member.peer_urls.end();
}

std::vector<std::string> urls_of(const autopilotpb::Candidate& candidate) {
  return {candidate.peer_urls().begin(), candidate.peer_urls().end()};
}

}  // namespace gatehouse::autopilot
