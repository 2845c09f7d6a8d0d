#include "member/autopilot/commands.h"

#include <algorithm>
#include <utility>

namespace gatehouse::autopilot {

namespace {

constexpr uint64_t kStoreRetryMs = 20;
constexpr uint64_t kStoreTimeoutMs = 3'000;

const char* state_name(const MemberState& each) {
  if (!each.report) return each.unmanaged ? "unmanaged" : "unreachable";
  if (each.report->standby()) return "standby";
  if (each.report->disk_low()) return "low-disk";
  return each.report->working() && !each.report->damaged() ? "healthy" : "unhealthy";
}

gatehousepb::AutopilotStatus status_of(const ClusterState& state) {
  gatehousepb::AutopilotStatus status;
  status.set_confirmed(majority_stores(state, Control()));
  status.set_paused(state.control.paused());
  status.set_limit_reached(state.control.limit_reached());
  for (const auto& each : recent_replacements(state.control, state.unix_ms)) {
    auto& added = *status.add_replacements();
    added.set_former_id(each.former_id());
    added.set_member(each.member());
    added.set_unix_ms(each.unix_ms());
  }
  for (const MemberState& each : state.members) {
    auto& added = *status.add_members();
    added.set_id(each.member.id);
    added.set_name(display_name(each.member));
    added.set_state(state_name(each));
    if (!each.report || each.report->waiting().empty()) continue;
    // A member that is cut off knows only that it has no majority.
    if (each.report->working() || each.member.id == state.self)
      status.set_waiting(each.report->waiting());
  }
  return status;
}

}  // namespace

Commands::Commands(env::Executor& executor, Survey survey, ControlStore& control)
    : executor_(executor), survey_(std::move(survey)), control_(control) {}

void Commands::run(Command command, Done done) {
  survey_({}, [this, command, done = std::move(done)](const ClusterState& state) {
    command == Command::kStatus ? done(status_of(state)) : begin(command, state, done);
  });
}

void Commands::begin(Command command, const ClusterState& state, const Done& done) {
  if (!majority_stores(state, Control())) {
    return done(Status(StatusCode::kFailedPrecondition,
                       "nothing was changed: a majority of the voters must be running a current "
                       "Gatehouse with --autopilot. See `gatehousectl autopilot status`"));
  }
  Change change{{}, {}, executor_.now_ms() + kStoreTimeoutMs, done};
  if (command == Command::kPause) change.control = state.control;
  // A silent member may hold an earlier command that failed. The clock orders it before this one.
  change.control.set_epoch(std::max(state.control.epoch() + 1, state.unix_ms));
  change.control.set_paused(command == Command::kPause);
  for (const MemberState& each : state.members) {
    if (!each.report && !each.unmanaged) change.silent.insert(each.member.id);
  }
  control_.merge(change.control);
  spread(change);
}

void Commands::spread(const Change& change) {
  survey_(change.silent, [this, change](const ClusterState& state) {
    if (state.control.paused() != change.control.paused()) {
      return change.done(Status(StatusCode::kAborted, "another command has overridden this one"));
    }
    if (majority_stores(state, change.control)) {
      gatehousepb::AutopilotStatus status = status_of(state);
      status.clear_waiting();  // it predates the change
      return change.done(std::move(status));
    }
    if (executor_.now_ms() >= change.deadline_ms) {
      return change.done(Status(StatusCode::kAborted,
                                "a majority of the voters has not stored the change, which may or "
                                "may not take effect. Check their logs and run the command again"));
    }
    unfinished_.push_back(change);
    if (!timer_.armed()) timer_.arm(kStoreRetryMs);
  });
}

void Commands::retry() {
  for (const Change& change : std::exchange(unfinished_, {})) spread(change);
}

}  // namespace gatehouse::autopilot
