#include "member/autopilot/vote_guard.h"

#include <algorithm>
#include <utility>

#include "member/autopilot/vote_policy.h"

namespace gatehouse::autopilot {

namespace {

// In election timeouts. The member with the most recent log may be unable to win, for example
// because its disk hangs. It then counts as failed, so that it does not stop a healthy majority.
constexpr uint64_t kVotePatience = 10;
constexpr uint64_t kSurveysPerTimeout = 4;
// Short, because a member that restarts before it has noticed still counts as a copy.
constexpr uint64_t kCatchUpPollMs = 10;
constexpr raft::LogPosition kBeyondAnyLog{UINT64_MAX, UINT64_MAX};

}  // namespace

VoteGuard::VoteGuard(env::Executor& executor, Deps deps, log::Logger logger)
    : executor_(executor), deps_(std::move(deps)), logger_(std::move(logger)) {
  const raft::Log& log = deps_.replica.pump().core().log();
  committed_at_start_ = {.index = log.committed(), .term = log.term(log.committed()).value_or(0)};
  // A snapshot of the volume may have preserved the consent to an earlier start.
  accepted_ = deps_.copies.take_consent() && !deps_.copies.is_assumed();
  if (deps_.copies.is_assumed()) forgotten_term_ = UINT64_MAX;
  deps_.replica.pump().restrict_votes(
      {.floor = kBeyondAnyLog, .copy = deps_.copies.is_copy(), .forgotten_term = forgotten_term_});
  timer_.arm(0);
  await_catch_up();
}

void VoteGuard::tick() {
  if (deps_.replica.progress().published) return;
  deps_.survey({}, [this](const ClusterState& state) { on_survey(state); });
}

void VoteGuard::await_catch_up() {
  if (!deps_.copies.is_copy()) return;
  if (!deps_.replica.progress().published) return catch_up_timer_.arm(kCatchUpPollMs);
  if (deps_.copies.is_proven()) {
    LOG_INFO(logger_, "this member was started on a copy of its data, and has caught up");
  }
  deps_.copies.set_copy(false);
  obstacle_.clear();
}

void VoteGuard::update_copy(ClusterState state) {
  // An assumption must not be stored as evidence.
  for (MemberState& each : state.members) {
    if (each.member.id == state.self && each.report) each.report->clear_copy();
  }
  const bool copy = std::ranges::any_of(state.members, [&](const MemberState& each) {
    return each.member.id == state.self && runs_on_copy(state, each);
  });
  if (copy) deps_.copies.set_copy(true);
  if (!accepted_ && deps_.copies.is_copy() && deps_.copies.take_consent()) {
    LOG_WARN(logger_, "the operator has accepted this copy of the data; the member votes again");
    accepted_ = true;
    forgotten_term_.reset();
  }
  await_catch_up();
}

// A peer may know that this member is a copy, so its report must precede an election with it.
bool VoteGuard::awaits_answer(const MemberState& peer) {
  const uint64_t now_ms = executor_.now_ms();
  uint64_t& due_ms = answer_due_ms_.try_emplace(peer.member.id, UINT64_MAX).first->second;
  if (peer.report || peer.unmanaged) due_ms = 0;
  if (due_ms == 0) return false;
  due_ms = peer.connected ? std::min(due_ms, now_ms + kVotePatience * deps_.election_timeout_ms)
                          : UINT64_MAX;
  return now_ms < due_ms;
}

std::string VoteGuard::explain_wait(const std::string& awaited) const {
  const bool proven = deps_.copies.is_proven();
  std::string text = proven ? "this member runs on a copy of its data"
                            : "this member was started with --autopilot-assume-copy";
  text += " and does not vote, because ";
  text += awaited.empty()
              ? "it knows no other voter that could confirm that it has the last writes"
              : "the last writes may exist only on " + awaited + ". Start or repair those members";
  return text + ". If " + (proven ? "the copy" : "its data") +
         " is up to date, or to continue without those writes, create the file " +
         deps_.copies.consent_path();
}

void VoteGuard::on_survey(const ClusterState& state) {
  if (deps_.replica.progress().published) return;
  obstacle_.clear();
  if (!history_known_ &&
      majority_lacks(state, committed_at_start_.term, committed_at_start_.index)) {
    return deps_.replica.pump().leave_as_forked();
  }
  update_copy(state);
  const Electorate electorate = assess_voters(state);
  const uint64_t now_ms = executor_.now_ms();
  const bool leaderless = deps_.replica.progress().leader == 0;
  give_up_ms_ = electorate.has_majority && leaderless
                    ? std::min(give_up_ms_, now_ms + kVotePatience * deps_.election_timeout_ms)
                    : UINT64_MAX;

  // Every election that it may have forgotten precedes this survey and involved one of these
  // voters.
  if (forgotten_term_ == UINT64_MAX && electorate.conclusive)
    forgotten_term_ = electorate.current_term;

  replica::VoteLimits limits{
      .floor = {.index = electorate.newest_index, .term = electorate.newest_term},
      .copy = deps_.copies.is_copy() && !accepted_,
      .forgotten_term = forgotten_term_};
  std::string awaited;
  if (limits.copy && !electorate.conclusive) {
    limits.floor = kBeyondAnyLog;
    awaited = electorate.silent_members;
    give_up_ms_ = UINT64_MAX;
  } else if (now_ms >= give_up_ms_ && limits.copy) {
    awaited = electorate.newest_member;
  } else if (now_ms >= give_up_ms_) {
    limits.floor = {};
  }
  const bool alone = forgotten_term_ && deps_.replica.pump().core().is_sole_voter();
  if ((alone || !awaited.empty()) && leaderless) obstacle_ = explain_wait(awaited);
  for (const MemberState& each : state.members) {
    if (awaits_answer(each)) limits.unheard.push_back(each.member.id);
  }
  deps_.replica.pump().restrict_votes(std::move(limits));
  timer_.arm(deps_.election_timeout_ms / kSurveysPerTimeout);
}

}  // namespace gatehouse::autopilot
