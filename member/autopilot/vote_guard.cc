#include "member/autopilot/vote_guard.h"

#include <algorithm>
#include <utility>

namespace gatehouse::autopilot {

namespace {

// In election timeouts. The member with the most recent log may be unable to win, for example
// because its disk hangs. It then counts as failed, so that it does not stop a healthy majority.
constexpr uint64_t kVotePatience = 10;
constexpr uint64_t kSurveysPerTimeout = 4;

}  // namespace

VoteGuard::VoteGuard(env::Executor& executor, replica::Replica& replica, Survey survey,
                     uint64_t election_timeout_ms)
    : executor_(executor),
      replica_(replica),
      survey_(std::move(survey)),
      election_timeout_ms_(election_timeout_ms) {
  replica_.pump().set_vote_floor({UINT64_MAX, UINT64_MAX});
  timer_.arm(0);
}

void VoteGuard::tick() {
  if (replica_.progress().published) return;
  survey_({}, [this](const ClusterState& state) { on_survey(state); });
}

void VoteGuard::on_survey(const ClusterState& state) {
  std::pair<uint64_t, uint64_t> newest;  // term, index
  size_t voters = 0;
  size_t reachable = 0;
  for (const MemberState& each : state.members) {
    if (each.member.is_learner) continue;
    ++voters;
    if (each.report || each.unmanaged) ++reachable;
    if (each.report)
      newest = std::max(newest, std::pair(each.report->last_term(), each.report->last_index()));
  }
  const uint64_t now_ms = executor_.now_ms();
  const bool electing = reachable > voters / 2 && replica_.progress().leader == 0;
  give_up_ms_ =
      electing ? std::min(give_up_ms_, now_ms + kVotePatience * election_timeout_ms_) : UINT64_MAX;
  if (now_ms >= give_up_ms_) newest = {};
  replica_.pump().set_vote_floor({.index = newest.second, .term = newest.first});
  timer_.arm(election_timeout_ms_ / kSurveysPerTimeout);
}

}  // namespace gatehouse::autopilot
