#include "member/autopilot/founder_guard.h"

#include <utility>
#include <vector>

namespace gatehouse::autopilot {

namespace {

// Well within the time for which SoleVoterGuard holds a restarted member.
constexpr uint64_t kRivalPollMs = 100;
constexpr uint64_t kIdleRivalPollMs = 1'000;

}  // namespace

FounderGuard::FounderGuard(env::Executor& executor, const Deps& deps, log::Logger logger)
    : deps_(deps),
      logger_(std::move(logger)),
      timeout_ms_(member::peer_dialer_options(deps.options, nullptr).timeout_ms),
      poll_(executor, deps.peers.pool(), timeout_ms_),
      fan_out_(executor, deps.peers.pool()),
      timer_(executor, [this] { tick(); }) {
  timer_.arm(kRivalPollMs);
}

// A restore and --force-new-cluster are the operator's choice of this data.
bool FounderGuard::is_sole_founder() const {
  return deps_.replica.pump().core().is_sole_voter() &&
         deps_.cluster.history().origin == etcd::History::Origin::kFounded;
}

void FounderGuard::tick() {
  std::vector<Poll::Target> targets;
  for (const auto& [id, rival] : deps_.peers.take_rivals()) {
    targets.push_back({rival.sender.urls, {deps_.cluster.id(), id}});
  }
  if (deps_.replica.progress().published && !is_sole_founder()) return timer_.arm(kIdleRivalPollMs);
  if (targets.empty() || !is_sole_founder()) return timer_.arm(kRivalPollMs);
  autopilotpb::Request request;
  request.set_list_members(true);
  poll_.start(std::move(targets), request, [this](const std::vector<Poll::Answer>& answers) {
    for (const Poll::Answer& answer : answers) {
      if (answer.response.confirmed()) return yield_to(answer.target);
    }
    timer_.arm(kRivalPollMs);
  });
}

void FounderGuard::yield_to(const Poll::Target& rival) {
  const auto yield = [this](const std::vector<member::PeerHistory>& answers) {
    const member::PeerHistory& peer = answers.front();
    if (!peer.report || !is_sole_founder() ||
        !etcd::histories_differ(peer.report->record.history.id, deps_.cluster.history().id)) {
      return timer_.arm(kRivalPollMs);
    }
    deps_.replica.pump().leave_as_forked();
    member::log_conflict(logger_, deps_.options, deps_.peers.history_report(), peer);
    timer_.arm(member::kConflictReportMs);
  };
  member::ask_histories(fan_out_, {rival}, timeout_ms_, yield);
}

}  // namespace gatehouse::autopilot
