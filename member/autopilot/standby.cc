#include "member/autopilot/standby.h"

#include <utility>

#include "common/base/hex.h"

namespace gatehouse::autopilot {

namespace {

constexpr uint64_t kStandbySurveyMs = 250;
// A transfer that fails blocks proposals for an election timeout.
constexpr uint64_t kTransferRetryMs = 3'000;

}  // namespace

Standby::Standby(env::Executor& executor, Deps deps, log::Logger logger)
    : executor_(executor), deps_(std::move(deps)), logger_(std::move(logger)) {}

bool Standby::leads() const { return deps_.replica.pump().core().role() == raft::Role::kLeader; }

void Standby::set_active(bool wanted) {
  if (std::exchange(active_, wanted) == wanted) return;
  deps_.participant.set_disk_low(wanted);
  if (wanted) {
    LOG_WARN(logger_, "autopilot put this member on standby", {"reason", deps_.disk.shortage()});
  } else {
    LOG_INFO(logger_, "autopilot ended this member's standby");
  }
}

void Standby::on_disk_sample() {
  const replica::Progress& progress = deps_.replica.progress();
  const bool low = deps_.disk.low();
  if (!low) deps_.refuse_writes(false);
  // Neither of two voters can be spared.
  if (!progress.is_learner && deps_.cluster.members()->voters() <= 2) {
    set_active(false);
    return deps_.refuse_writes(low);
  }
  // A survey can wait for a silent member, and a transfer can fail. The reserve must outlast both.
  const uint64_t used = deps_.backend.expected_size_bytes();
  if (!low || decided_ || !decided_at_bytes_) decided_at_bytes_ = used;
  if (!low) decided_ = false;
  if (used > *decided_at_bytes_ + deps_.disk.data().reserve_bytes() / 4) {
    leads() ? deps_.refuse_writes(true) : set_active(true);
  }
  if ((!low && !active_) || executor_.now_ms() < next_survey_ms_) return;
  next_survey_ms_ = UINT64_MAX;
  deps_.survey({}, [this, had_leader = progress.leader != 0](const ClusterState& state) {
    next_survey_ms_ = executor_.now_ms() + kStandbySurveyMs;
    on_survey(state, had_leader);
  });
}

void Standby::on_survey(const ClusterState& state, bool had_leader) {
  const SpaceRole role = space_role(state);
  // During an election no member reports that it is working.
  deps_.refuse_writes(role == SpaceRole::kRefuseWrites && had_leader);
  decided_ = role != SpaceRole::kStandby || !leads();
  decided_ ? set_active(role == SpaceRole::kStandby) : hand_over(state);
}

void Standby::hand_over(const ClusterState& state) {
  if (executor_.now_ms() < next_transfer_ms_) return;
  replica::Pump& pump = deps_.replica.pump();
  const raft::Progress* best = nullptr;
  for (const MemberState& each : state.members) {
    const raft::Progress* peer = pump.core().tracker().find(each.member.id);
    if (peer == nullptr || peer->is_learner || !has_room(each)) continue;
    if (best == nullptr || peer->match > best->match) best = peer;
  }
  if (best == nullptr) return;
  LOG_WARN(logger_, "transferring leadership because the local disk is low on space",
           {"transferee-member-id", to_hex(best->id)});
  next_transfer_ms_ = executor_.now_ms() + kTransferRetryMs;
  pump.transfer_leader(best->id);
}

}  // namespace gatehouse::autopilot
