#include "member/autopilot/sole_voter_guard.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace gatehouse::autopilot {

namespace {

// The interval at which peers dial a closed port.
constexpr uint64_t kCallerPollMs = 100;
constexpr uint64_t kListenForCallersMs = 4 * kCallerPollMs;

constexpr std::string_view kSoleVoterRemedy =
    "To join that cluster, save a snapshot of this member and restart it with an empty data "
    "directory. To continue from this data instead, restart it once with --force-new-cluster";

uint64_t first_unapplied(const raft::Log& log) {
  return std::max(log.applied() + 1, log.first_index());
}

}  // namespace

SoleVoterGuard::SoleVoterGuard(env::Executor& executor, const Deps& deps, log::Logger logger)
    : executor_(executor),
      deps_(deps),
      logger_(std::move(logger)),
      last_index_at_start_(raft_log().last_index()),
      // A known copy also waits for peers whose last connection attempt went unanswered.
      listen_until_ms_(executor.now_ms() + kListenForCallersMs +
                       (deps.known_copy ? deps.dial_timeout_ms : 0)),
      fan_out_(executor, deps.peers.pool()) {
  deps_.replica.pump().hold_sole_voter();
  timer_.arm(kCallerPollMs);
}

// The founder of a grown cluster also passes through a single voter while it replays its log.
bool SoleVoterGuard::is_alone() const {
  if (!deps_.replica.pump().core().is_sole_voter()) return false;
  for (uint64_t index = first_unapplied(raft_log()); index <= raft_log().committed(); ++index) {
    if (raft_log().at(index).type != raft::EntryType::kNormal) return false;
  }
  return true;
}

bool SoleVoterGuard::has_known(uint64_t id) const {
  const auto members = deps_.cluster.members();
  if (members->find(id) != nullptr || members->removed.contains(id)) return true;
  for (uint64_t index = first_unapplied(raft_log()); index <= raft_log().last_index(); ++index) {
    const raft::Entry& entry = raft_log().at(index);
    raftpb::ConfChange change;
    if (entry.type == raft::EntryType::kConfChange &&
        change.ParseFromString(std::string(entry.data.view())) && change.node_id() == id) {
      return true;
    }
  }
  return false;
}

// Covers the whole log: a sole voter acknowledges entries before it records their commit index.
membership::Landmarks SoleVoterGuard::own_landmarks() const {
  const raft::Log& log = raft_log();
  membership::Landmarks marks = deps_.cluster.history_record()->landmarks;
  membership::LandmarkSampler sampler(log.term(log.applied()).value_or(0));
  for (uint64_t index = first_unapplied(log); index <= log.last_index(); ++index) {
    sampler.observe(index, log.at(index).term, log.at(index).data.view(), marks);
  }
  marks.try_emplace(log.last_index(), membership::Landmark{log.last_term()});
  return marks;
}

void SoleVoterGuard::tick() {
  if (!is_alone()) {
    // Once it has caught up among other voters, the rules of Raft apply.
    if (!deps_.replica.progress().published || deps_.replica.pump().core().is_sole_voter()) {
      timer_.arm(kCallerPollMs);
    }
    return;
  }
  std::vector<transport::Caller> callers;
  std::vector<transport::FanOut::Target> targets;
  for (const auto& [id, caller] : deps_.peers.take_callers()) {
    if (descendants_.contains(id)) continue;
    callers.push_back(caller);
    targets.push_back({caller.sender.urls});
  }
  if (callers.empty()) return end_round();
  member::ask_histories(fan_out_, std::move(targets), deps_.dial_timeout_ms,
                        [this, callers](const std::vector<member::PeerHistory>& answers) {
                          for (size_t i = 0; i < answers.size() && !ended_ && is_alone(); ++i) {
                            judge(callers[i], answers[i]);
                          }
                          end_round();
                        });
}

void SoleVoterGuard::end_round() {
  if (ended_) return;
  if (obstacle_.empty() && executor_.now_ms() >= listen_until_ms_) {
    deps_.replica.pump().release_sole_voter();
  }
  timer_.arm(kCallerPollMs);
}

void SoleVoterGuard::judge(const transport::Caller& caller, const member::PeerHistory& answer) {
  replica::Pump& pump = deps_.replica.pump();
  const bool unknown = !has_known(caller.sender.id);
  const bool campaigned = pump.core().role() != raft::Role::kFollower ||
                          raft_log().last_index() != last_index_at_start_;
  // This member reads no stream from a peer that it does not know.
  const bool clone_runs = unknown && caller.attached;
  if (!answer.report || answer.report->member_id != caller.sender.id ||
      answer.report->record.history.id != deps_.cluster.history().id) {
    if (unknown && !campaigned) {
      pump.hold_sole_voter();
      obstacle_ = "this member does not lead, because its data predates the member at " +
                  caller.sender.urls.front() +
                  ", which does not answer. Make that URL reachable. " +
                  "To continue from this data instead, restart once with --force-new-cluster";
    } else if (unknown && !clone_runs) {
      // It may just have stopped. Only a call after the failed question shows that it runs.
      if (!unanswered_.insert(caller.sender.id).second) return keep_data(caller);
      deps_.peers.take_callers();
    }
    return;
  }
  unanswered_.erase(caller.sender.id);

  const membership::Landmarks own = own_landmarks();
  const membership::Landmarks& theirs = answer.report->record.landmarks;
  // The second entry of this run has a unique request ID.
  const uint64_t unique = last_index_at_start_ + 2;
  if (own.contains(unique) && theirs.contains(unique) && own.at(unique).checksum != 0 &&
      own.at(unique) == theirs.at(unique)) {
    descendants_.insert(caller.sender.id);
    if (unknown) {
      LOG_WARN(logger_, "ignoring a peer that has joined a clone of this member",
               {"peer-urls", caller.sender.urls});
    }
    return;
  }

  const bool forked = membership::find_fork(own, theirs) != 0;
  const bool behind = answer.report->applied_index > raft_log().last_index();
  if (!unknown && !forked && !behind) return;
  const bool comparable = !theirs.empty() && theirs.begin()->first <= raft_log().last_index();
  if (campaigned || clone_runs || forked || !comparable) return keep_data(caller);
  pump.hold_sole_voter();
  obstacle_ = "this member does not lead, because its data predates the member at " + answer.url +
              ". It rejoins when that member has caught up";
  if (!behind) return;
  ended_ = true;
  deps_.replica.end_outdated(answer.report->applied_index);
}

void SoleVoterGuard::keep_data(const transport::Caller& caller) {
  ended_ = true;
  LOG_ERROR(logger_,
            "a cluster has continued from another copy of this member's data; this member stops "
            "serving and keeps its data",
            {"peer-urls", caller.sender.urls}, {"remedy", kSoleVoterRemedy});
  deps_.replica.pump().leave_as_forked();
}

}  // namespace gatehouse::autopilot
