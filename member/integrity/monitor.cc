#include "member/integrity/monitor.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "common/base/hex.h"
#include "member/schema/member_json.h"
#include "proto/rpc.pb.h"

namespace gatehouse::integrity {
namespace {

constexpr uint64_t kTickMs = 250;
constexpr uint64_t kScrubStepMs = 1000;
constexpr uint64_t kScrubStepBytes = uint64_t{4} << 20;
constexpr uint64_t kScrubPauseMs = 5000;  // between passes

// The index still knows the keys of a destroyed page; after a restart, nothing does.
void log_damaged_keys(const mvcc::View& view, const log::Logger& logger) {
  constexpr int64_t kPageKeys = 4096;
  constexpr uint64_t kMaxLoggedKeys = 1000;
  const std::string zero(1, '\0');
  std::vector<std::string> keys;
  uint64_t count = 0;
  std::vector<mvcc::Item> items;
  for (std::string from = zero;; from.assign(items.back().key).append(zero)) {
    items.clear();
    view.items(from, zero, 0, kPageKeys, items);
    if (items.empty()) break;
    for (const mvcc::Item& item : items) {
      if (!view.record(item).ok() && ++count <= kMaxLoggedKeys) keys.emplace_back(item.key);
    }
  }
  LOG_ERROR(logger, "keys that this member cannot read", {"count", count}, {"keys", keys});
}

bool has_error(const etcdserverpb::StatusResponse& status, std::string_view prefix) {
  return std::any_of(status.errors().begin(), status.errors().end(),
                     [prefix](const std::string& error) { return error.starts_with(prefix); });
}

bool is_leaving(const etcdserverpb::StatusResponse& status) {
  return std::any_of(status.errors().begin(), status.errors().end(), [](const std::string& error) {
    return error.ends_with(replica::Damage::kLeavingSuffix);
  });
}

}  // namespace

Monitor::Monitor(env::Executor& executor, Deps deps, log::Logger logger)
    : executor_(executor),
      deps_(std::move(deps)),
      logger_(std::move(logger)),
      damage_(deps_.replica.damage()),
      damaged_(deps_.registry.gauge("gatehouse_database_damaged",
                                    "1 if this member's database does not match its checksums.")),
      adopted_(deps_.registry.gauge(
          "gatehouse_database_adopted",
          "1 if the data came from a file without checksums and has not been confirmed since.")),
      scrubs_(deps_.registry.counter("gatehouse_database_scrubs_total",
                                     "Background passes that verified the whole database.")),
      next_scrub_ms_(executor.now_ms() + kScrubPauseMs) {
  timer_.arm(0);
}

void Monitor::tick() {
  const backend::Backend& backend = deps_.state.backend;
  adopted_.set(backend.adopted());
  if (!damage_.found) {
    const Status damage = backend.damage();
    if (damage.ok()) {
      if (executor_.now_ms() >= next_scrub_ms_) scrub();
      return timer_.arm(kTickMs);
    }
    on_damage(damage);
  }
  if (holds_too_much())
    return deps_.leave(Status(StatusCode::kDataLoss, damage_.error().message()));
  deps_.peers.ask_statuses(lifetime_.guard([this](const std::vector<member::PeerStatus>& statuses) {
    timer_.arm(kTickMs);
    on_statuses(statuses);
  }),
                           /*any_id=*/true);
}

void Monitor::scrub() {
  next_scrub_ms_ = UINT64_MAX;
  const auto next = std::make_shared<Result<uint64_t>>(scrub_position_);
  deps_.background.run(
      executor_,
      [next, &backend = deps_.state.backend] { *next = backend.scrub(**next, kScrubStepBytes); },
      lifetime_.guard([this, next] {
        // The backend keeps the error, in damage() or health().
        scrub_position_ = next->ok() ? **next : 0;
        if (next->ok() && scrub_position_ == 0) scrubs_.add();
        next_scrub_ms_ = executor_.now_ms() + (scrub_position_ == 0 ? kScrubPauseMs : kScrubStepMs);
      }));
}

bool Monitor::is_only_voter() const {
  return !deps_.replica.progress().is_learner &&
         deps_.state.cluster.members()->conf_state().voters_size() == 1;
}

void Monitor::on_damage(const Status& damage) {
  const char* advice =
      "replace this member: `gatehousectl member remove`, `member add`, and an empty data "
      "directory";
  if (deps_.autopilot) {
    advice =
        "it will rejoin once an intact leader has a quorum without it, unless its log names an "
        "obstacle";
  }
  if (is_only_voter()) {
    advice = "restore a backup, or stop this member and run `gatehousectl snapshot salvage`";
  }
  damage_.message = damage.message() + " in " +
                    env::join_path(deps_.replica.snap_directory(), "db") + "; " + advice;
  damage_.found = true;
  damage_.refuses_clients = !is_only_voter();
  damaged_.set(1);
  LOG_ERROR(logger_, "the database is damaged", {"error", damage_.message});
  deps_.background.run(
      executor_,
      [&store = deps_.state.store, logger = logger_] { log_damaged_keys(*store.view(), logger); },
      [] {});
}

// A stuck member takes no snapshots, so its log grows in memory for as long as the others write.
bool Monitor::holds_too_much() {
  if (!damage_.stuck) return false;
  const raft::Log& log = deps_.replica.pump().core().log();
  const uint64_t bytes = log.applied_bytes() + log.backlog_bytes();
  if (!stuck_at_bytes_) stuck_at_bytes_ = bytes;
  return bytes > *stuck_at_bytes_ + deps_.max_unstored_bytes;
}

void Monitor::on_statuses(const std::vector<member::PeerStatus>& statuses) {
  const membership::Cluster& cluster = deps_.state.cluster;
  Situation situation{.self = cluster.local_id(),
                      .voters = static_cast<size_t>(cluster.members()->conf_state().voters_size()),
                      .stuck = damage_.stuck};
  for (const member::PeerStatus& peer : statuses) {
    etcdserverpb::StatusResponse status;
    if (!peer.response.ok() || !status.ParseFromString(*peer.response)) continue;
    if (status.islearner() || has_error(status, "disk stalled")) continue;
    // A stuck member does not learn the new ID of a peer that was replaced.
    const uint64_t id = status.has_header() ? status.header().member_id() : peer.member;
    const bool needs_snapshot =
        status.leader() != id &&
        status.raftindex() + 1 < deps_.replica.pump().core().log().first_index();
    situation.others.push_back({id, has_error(status, backend::kDamagePrefix), status.leader(),
                                needs_snapshot, is_leaving(status)});
  }
  damage_.refuses_clients = !is_only_voter() && !should_serve(situation);
  const bool leads = deps_.replica.progress().is_leader;
  const bool leave = !leads && deps_.autopilot && can_leave(situation) && deps_.replaceable();
  const bool announced = damage_.leaving.exchange(leave);
  if (leads) return hand_over(situation);
  if (leave && announced) {
    timer_.cancel();
    deps_.leave(
        Status(StatusCode::kDataLoss, damage_.message.substr(0, damage_.message.rfind(';'))));
  }
}

void Monitor::hand_over(const Situation& situation) {
  replica::Pump& pump = deps_.replica.pump();
  const raft::Core& core = pump.core();
  if (core.transfer_target() != raft::kNoNode) return;
  const raft::Progress* best = nullptr;
  for (const Voter& voter : situation.others) {
    const raft::Progress* peer = core.tracker().find(voter.id);
    // This member cannot send the snapshot that a peer behind its log would need.
    if (voter.damaged || peer == nullptr || peer->match + 1 < core.log().first_index()) continue;
    if (best == nullptr || peer->match > best->match) best = peer;
  }
  if (best == nullptr) return;
  LOG_WARN(logger_, "transferring leadership because the database is damaged",
           {"transferee-member-id", to_hex(best->id)});
  pump.transfer_leader(best->id);
}

}  // namespace gatehouse::integrity
