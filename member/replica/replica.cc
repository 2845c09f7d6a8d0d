#include "member/replica/replica.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>

#include "common/base/check.h"
#include "etcd/errors.h"
#include "member/membership/conf_change.h"
#include "member/membership/release.h"
#include "member/membership/v2.h"
#include "member/replica/lost_entries.h"
#include "member/replica/snapshot_transfer.h"
#include "proto/rpc.pb.h"

namespace gatehouse::replica {

namespace {

constexpr std::string_view kRemovedText =
    "the member has been permanently removed from the cluster";

// From the entry that removes this member to its end. As etcd.
constexpr uint64_t kStopAfterRemovalMs = 1'000;

// After a snapshot has arrived: time for the peer to begin with the log after it. As etcd.
constexpr uint64_t kHoldAfterSnapshotMs = 30'000;

uint64_t request_timeout_ms(const ReplicaOptions& options) {
  // 5 s for the disk and the queue, and two elections that may come in between.
  return 5000 + 2 * options.tick_ms * options.election_ticks;
}

}  // namespace

Result<std::unique_ptr<Replica>> Replica::create(env::Executor& executor, env::FileSystem& files,
                                                 const ReplicaOptions& options, Storage& storage,
                                                 wal::LogWriter& log_writer, PeerSender& peers,
                                                 env::BackgroundPool& background,
                                                 const State& state, size_t lanes,
                                                 replica::Host& host, log::Logger logger) {
  raft::Options raft_options;
  raft_options.id = storage.identity.node_id;
  raft_options.election_ticks = options.election_ticks;
  raft_options.pre_vote = options.pre_vote;
  raft_options.max_append_bytes = options.max_append_bytes;
  raft_options.max_backlog_bytes = options.max_backlog_bytes;
  raft_options.max_uncommitted_bytes = 2 * options.max_backlog_bytes;
  raft_options.max_inflight_bytes = options.max_backlog_bytes / 2;
  raft_options.entropy = [&host] { return host.entropy(); };
  raft_options.trace = [logger](const std::string& line) { LOG_INFO(logger, line); };
  Result<std::unique_ptr<raft::Core>> core =
      raft::Core::create(std::move(raft_options), std::move(storage.restored));
  if (!core.ok()) return core.status();
  if (!storage.bootstrap.empty()) (*core)->bootstrap(storage.bootstrap);
  std::unique_ptr<Replica> replica(new Replica(executor, background, options, state, lanes,
                                               storage.identity.node_id, host, std::move(logger)));
  replica->wire(files, storage, std::move(*core), log_writer, peers);
  return replica;
}

Replica::Replica(env::Executor& executor, env::BackgroundPool& background,
                 const ReplicaOptions& options, const State& state, size_t lanes,
                 uint64_t member_id, replica::Host& host, log::Logger logger)
    : executor_(executor),
      background_(background),
      options_(options),
      state_(state),
      host_(host),
      logger_(std::move(logger)),
      member_id_(member_id),
      timeout_ms_(request_timeout_ms(options)),
      ids_(member_id, host.unix_ms(), lanes + 1),
      admission_(lanes + 1),
      ports_(lanes + 1),
      removal_timer_(executor, [this] { end_removed(kRemovedText); }) {}

Replica::~Replica() = default;

void Replica::wire(env::FileSystem& files, Storage& storage, std::unique_ptr<raft::Core> core,
                   wal::LogWriter& log_writer, PeerSender& peers) {
  log_writer_ = &log_writer;
  files_ = &files;
  snap_directory_ = storage.snap_directory;
  progress_.log_directory = storage.wal_directory;
  progress_.database_directory = storage.snap_directory;
  const uint64_t index = core->log().applied();
  const raft::LogPosition applied{index, *core->log().term(index)};  // it goes back that far
  const uint64_t snapshot_index = core->log().snapshot() ? core->log().snapshot()->index : 0;

  apply::Parts parts{state_};
  parts.quota_bytes = state_.quota_bytes;
  parts.durable_checkpoints = options_.durable_checkpoints;
  // From the compactor's thread, which outlives this.
  parts.complete_later = lifetime_.guard_on(executor_, [this](uint64_t id, apply::Outcome outcome) {
    apply_->complete_later(id, std::move(outcome));
  });
  ApplyHandler& handler = *this;
  apply_ = std::make_unique<ApplyLoop>(
      executor_, background_,
      ApplyLoop::Options{options_.warn_apply, options_.metrics,
                         options_.tick_ms * options_.election_ticks, storage.last_inherited_index},
      parts, ports_.size(), ids_, progress_, state_.feed, applied, handler, logger_);
  apply_->set_conf_state(core->config().to_conf_state());

  PumpHandler& pump_handler = *this;
  pump_ = std::make_unique<Pump>(
      executor_,
      Pump::Options{.tick_ms = options_.tick_ms,
                    .max_held_bytes = options_.max_backlog_bytes,
                    .slow_read_indexes = options_.metrics.slow_read_indexes,
                    .first_read_context = host_.entropy()},
      std::move(core), log_writer, peers, *apply_, progress_, pump_handler, logger_);

  Snapshotter::Options snapshots = options_.snapshots;
  snapshots.snap_directory = storage.snap_directory;
  snapshots.wal_directory = storage.wal_directory;
  snapshots.on_saved = [metrics = options_.metrics](const snap::SaveTimes& times) {
    metrics.snap_marshalling.observe(times.marshalling);
    metrics.snap_fsync.observe(times.fsync);
    metrics.snap_total.observe(times.total);
  };
  SnapshotHandler& snapshot_handler = *this;
  snapshotter_ = std::make_unique<Snapshotter>(files, state_.backend, snapshots, snapshot_index,
                                               snapshot_handler, logger_);

  own_lane_ = make_lane(executor_, ports_.size() - 1);
  MemberDuties::Options duties = options_.duties;
  duties.on_published = [this] { progress_.published = true; };
  duties.member_id = member_id_;
  duties.election_timeout_ms = options_.tick_ms * options_.election_ticks;
  duties_ = std::make_unique<MemberDuties>(*own_lane_, duties, state_.lessor, state_.alarms,
                                           state_.cluster, state_.users, host_, logger_);
}

// ---- of the apply loop

Result<raftpb::ConfState> Replica::change_configuration(const raftpb::ConfChangeV2& change) {
  return pump_->apply_conf_change(change);
}

void Replica::on_entry_applied(const raft::Entry& entry) {
  admission_.unapplied().on_entry(entry.data.size());
  host_.on_entry_applied(entry);
}

void Replica::on_applied(uint64_t index) {
  admission_.unapplied().end_batch(executor_.now_us());
  pump_->on_applied(index);
}

void Replica::on_term_began(uint64_t term) {
  // Later: the outcomes of what was applied just before are still on their way.
  executor_.post([this, term] {
    if (pump_ != nullptr) pump_->on_term_began(term);
  });
  if (progress_.is_leader && term == pump_->core().term()) duties_->on_leading();
}

void Replica::on_conf_change(uint64_t id, const Status& status) {
  if (status.ok()) host_.on_members_changed();
  const auto waiting = conf_changes_.find(id);
  if (waiting == conf_changes_.end()) return;
  const auto done = std::move(waiting->second.done);
  conf_changes_.erase(waiting);
  done(status);
}

void Replica::on_batch(uint64_t index, uint64_t term) {
  // The older release that takes this directory over must not find in the log that the cluster was
  // of a later version: it would end there.
  const bool lowered = membership::is_lowered(*state_.cluster.members());
  if (lowered && !lowered_) snapshotter_->force();
  lowered_ = lowered;
  const auto describe = [&] {
    raft::Snapshot snapshot;
    snapshot.index = index;
    snapshot.term = term;
    snapshot.conf_state = apply_->conf_state();
    snapshot.data = raft::Payload(membership::v2_snapshot(*state_.cluster.members(), index));
    return snapshot;
  };
  // By reference: a std::function would allocate for its copy, at every batch.
  snapshotter_->on_batch(index, pump_->core().log().applied_bytes(), std::cref(describe));
}

void Replica::restore(std::shared_ptr<const raft::Snapshot> snapshot, std::function<void()> done) {
  LOG_INFO(logger_, "applying snapshot", {"current-applied-index", apply_->applied_index()},
           {"incoming-leader-snapshot-index", snapshot->index},
           {"incoming-leader-snapshot-term", snapshot->term});
  host_.on_restoring(true);
  const auto result = std::make_shared<Status>();
  auto work = [files = files_, directory = snap_directory_, snapshot, state = state_, result] {
    *result = install_snapshot(*files, directory, *snapshot, state);
  };
  auto then = lifetime_.guard([this, snapshot, done = std::move(done), result] {
    if (pump_ == nullptr) return;
    if (!result->ok()) return host_.on_fatal(result->with_context("applying a snapshot"));
    host_.on_restoring(false);
    LOG_INFO(logger_, "applySnapshot: opened snapshot backend");
    LOG_INFO(logger_, "applied snapshot", {"incoming-leader-snapshot-index", snapshot->index});
    snapshotter_->on_restored(snapshot->index);
    done();
    if (duties_ != nullptr) duties_->on_restored();
    host_.on_members_changed();
    // Removed by a change that this member never saw.
    if (state_.cluster.members()->removed.contains(member_id_)) end_removed(kRemovedText);
  });
  background_.run(executor_, std::move(work), std::move(then));
}

void Replica::hold_log_for(raft::NodeId peer) { held_for_[peer] = UINT64_MAX; }

void Replica::report_snapshot(raft::NodeId peer, bool arrived) {
  if (arrived) {
    held_for_[peer] = executor_.now_ms() + kHoldAfterSnapshotMs;
  } else {
    held_for_.erase(peer);
  }
  pump_->report_snapshot(peer, arrived);
}

bool Replica::log_held() {
  const auto members = state_.cluster.members();
  std::erase_if(held_for_, [&](const auto& each) {
    return each.second <= executor_.now_ms() || members->find(each.first) == nullptr;
  });
  return !held_for_.empty();
}

void Replica::start() {
  pump_->start();
  // The store has a compaction to go on with since it was opened, when nobody could be woken yet.
  wake_writer();
  if (options_.initial_tick_advance) pump_->advance_ticks(options_.election_ticks - 1);
  duties_->start();
  if (options_.auto_compaction) {
    auto_compactor_ = std::make_unique<AutoCompactor>(
        executor_, *options_.auto_compaction, static_cast<AutoCompactor::Host&>(*this), logger_);
  }
}

void Replica::stop() {
  stopped_ = true;
  auto_compactor_.reset();
  duties_.reset();
  own_lane_.reset();
  snapshotter_.reset();
  apply_->stop();
  pump_.reset();
}

std::unique_ptr<Lane> Replica::make_lane(env::Executor& executor, size_t index) {
  Lane::Options options;
  options.index = index;
  options.timeout_ms = timeout_ms_;
  options.max_request_bytes = options_.max_request_bytes;
  options.election_timeout_ms = options_.tick_ms * options_.election_ticks;
  options.metrics = &options_.metrics;
  const bool here = &executor == &executor_;
  auto lane =
      std::make_unique<Lane>(executor, options, ids_, progress_, [this, here](LaneBatch batch) {
        if (here) return submit(std::move(batch));  // the pump turns at the end of this turn
        executor_.post([this, batch = std::move(batch)]() mutable { submit(std::move(batch)); });
      });
  const MutexLock lock(ports_mutex_);
  owned_ports_.push_back(std::make_unique<Port>(Port{&executor, lane.get()}));
  ports_[index].store(owned_ports_.back().get(), std::memory_order_release);
  return lane;
}

void Replica::submit(LaneBatch batch) {
  if (pump_ == nullptr) return;
  CHECK(batch.writes.size() == batch.proposals.size());
  const uint64_t now_us = batch.writes.empty() ? 0 : executor_.now_us();
  const size_t members = pump_->core().tracker().members().size();
  std::vector<uint64_t> refused;
  size_t admitted = 0;
  for (size_t i = 0; i < batch.writes.size(); ++i) {
    if (admission_.admit(batch.writes[i], progress_.is_leader, members, now_us)) {
      std::swap(batch.proposals[admitted++], batch.proposals[i]);
    } else {
      refused.push_back(batch.writes[i].id);
    }
  }
  batch.proposals.resize(admitted);
  batch.writes.clear();
  if (!refused.empty()) refuse(batch.lane, std::move(refused));
  pump_->submit(std::move(batch));
}

void Replica::on_appended(const std::vector<raft::Entry>& entries) {
  WriteBacklog& forwarded = admission_.forwarded();
  if (forwarded.empty()) return;
  for (const raft::Entry& entry : entries) {
    forwarded.on_entry(entry.data.size());
    if (entry.type != raft::EntryType::kNormal) continue;
    const std::optional<apply::Request> request = apply::parse_request(entry.data.view());
    if (!request) continue;
    if (const auto lane = ids_.lane_of(request->id)) forwarded.on_own_write(*lane, request->id);
  }
  forwarded.end_batch(executor_.now_us());
}

void Replica::refuse(size_t lane, std::vector<uint64_t> ids) {
  const Port* port = ports_[lane].load(std::memory_order_acquire);
  if (port == nullptr || stopped_) return;
  if (port->executor == &executor_) return port->lane->on_refused(ids);
  port->executor->post([lane = port->lane, ids = std::move(ids)] { lane->on_refused(ids); });
}

uint64_t Replica::pending_proposals() const {
  uint64_t sum = 0;
  for (const auto& port : ports_) {
    if (const Port* set = port.load(std::memory_order_acquire)) sum += set->lane->waiting();
  }
  return sum;
}

uint64_t Replica::failed_proposals() const {
  uint64_t sum = 0;
  for (const auto& port : ports_) {
    if (const Port* set = port.load(std::memory_order_acquire)) sum += set->lane->failed();
  }
  return sum;
}

void Replica::answer(size_t lane, std::vector<Answer> answers) {
  for (const Answer& each : answers) admission_.unapplied().on_own_write(lane, each.id);
  const Port* port = ports_[lane].load(std::memory_order_acquire);
  if (port == nullptr || stopped_) return;
  if (port->executor == &executor_) return port->lane->on_answers(std::move(answers));
  port->executor->post([lane = port->lane, answers = std::move(answers)]() mutable {
    lane->on_answers(std::move(answers));
  });
}

void Replica::release_reads(size_t lane, uint64_t ticket) {
  const Port* port = ports_[lane].load(std::memory_order_acquire);
  if (port == nullptr || stopped_) return;
  if (port->executor == &executor_) return port->lane->on_read(ticket);
  port->executor->post([lane = port->lane, ticket] { lane->on_read(ticket); });
}

void Replica::on_lost(size_t lane, uint64_t up_to_id) {
  const Port* port = ports_[lane].load(std::memory_order_acquire);
  if (port == nullptr || stopped_) return;
  if (port->executor == &executor_) return port->lane->on_lost(up_to_id);
  port->executor->post([lane = port->lane, up_to_id] { lane->on_lost(up_to_id); });
}

void Replica::on_durable(uint64_t sequence) {
  executor_.post([this, sequence] {
    if (pump_ != nullptr) pump_->on_durable(sequence);
  });
}

void Replica::wake_writer() {
  executor_.post([this] {
    if (pump_ != nullptr) apply_->run_writer_tasks();
  });
}

void Replica::on_soft_state(const raft::SoftState& before, const raft::SoftState& now) {
  if (now.leader != before.leader && now.leader != raft::kNoNode) host_.on_leader_changed();
  if (before.role == raft::Role::kLeader && now.role != raft::Role::kLeader) {
    duties_->on_not_leading();
  }
}

void Replica::on_log_truncated(uint64_t acknowledged) {
  const uint64_t last = pump_->core().log().last_index();
  LOG_WARN(logger_, "acknowledged entries are missing from the log", {"acknowledged", acknowledged},
           {"last-index", last});
  const Status loss = lost_entries_error(
      member_id_,
      fmt::format("it acknowledged entry {}, but its log ends at {}", acknowledged, last));
  // Without the marker, kDataLoss would make the autopilot take the data for damaged.
  const Status marked = mark_lost_entries(*files_, snap_directory_);
  host_.on_fatal(marked.ok() ? loss
                             : internal_error(fmt::format("{}. The loss could not be recorded: {}",
                                                          loss.message(), marked.message())));
}

void Replica::check_files() {
  const raft::Log& log = pump_->core().log();
  const uint64_t snapshot_index = log.snapshot() ? log.snapshot()->index : log.first_index() - 1;
  const FileMonitor::Action action =
      file_monitor_.tick(*files_, options_.file_number, revision(), snapshot_index);
  if (action == FileMonitor::Action::kStepDown && is_leader()) {
    disk_monitor_.transfer_leadership(*pump_);
  } else if (action == FileMonitor::Action::kExit && !std::exchange(failed_, true)) {
    host_.on_fatal(Status(StatusCode::kDataLoss,
                          "this member's data files were deleted, and other members still accept "
                          "writes; replace this member"));
  }
}

void Replica::on_tick() {
  if (options_.monitor_files) check_files();
  disk_monitor_.tick(*pump_, executor_.now_ms());
  const Status health = state_.backend.health();
  if (backend::is_damage(health)) {
    progress_.damage.stuck = true;
  } else if (!health.ok() && !std::exchange(failed_, true)) {
    host_.on_fatal(health);
  }
  if (!conf_changes_.empty()) expire_conf_changes();
}

void Replica::compact(int64_t revision, std::function<void(const Status&)> done) {
  etcdserverpb::CompactionRequest message;
  message.set_revision(revision);
  const std::string body = message.SerializeAsString();
  apply::Request request;
  request.kind = apply::Kind::kCompaction;
  request.body = body;
  own_lane_->propose(
      request, [done = std::move(done)](const apply::Outcome& outcome) { done(outcome.status); });
}

// From the snapshotter's thread, or its caller's.
void Replica::on_snapshot(std::shared_ptr<const raft::Snapshot> snapshot, uint64_t compact_to) {
  executor_.post([this, snapshot = std::move(snapshot), compact_to] {
    record_snapshot(snapshot, compact_to);
  });
}

void Replica::record_snapshot(std::shared_ptr<const raft::Snapshot> snapshot, uint64_t compact_to) {
  if (pump_ == nullptr) return;
  // Meanwhile a newer one came from the leader: its record must stay the last.
  if (snapshot->index < pump_->core().log().first_index()) return;
  wal::Batch batch;
  batch.snapshots.push_back({snapshot->index, snapshot->term, snapshot->conf_state});
  batch.release_before = snapshot->index;
  pump_->write_aside(std::move(batch));
  if (log_held()) {
    compact_to = 0;
  } else {
    const uint64_t from =
        pump_->core().log().last_bytes_from(snapshot->index, options_.snapshots.keep_bytes);
    compact_to = std::max(compact_to, from - 1);
  }
  pump_->on_snapshot(std::move(snapshot), compact_to);
}

void Replica::end_removed(std::string_view reason) {
  host_.on_fatal(Status(StatusCode::kAborted, std::string(reason)));
}

void Replica::promote(uint64_t id, std::function<void(const Status&)> done) {
  const raftpb::ConfChange change = membership::promote_change(0, id);
  Status status = state_.cluster.validate(change);
  if (status.ok() && !progress_.is_leader)
    status = etcd::errors::kNotLeader.with_code(StatusCode::kUnavailable);
  if (status.ok() && !learner_ready(id)) status = etcd::errors::kLearnerNotReady.status();
  if (status.ok() && options_.strict_reconfiguration) status = state_.cluster.check_promote(id);
  const auto told = [metrics = options_.metrics, done = std::move(done)](const Status& outcome) {
    if (outcome.ok()) {
      metrics.learner_promotions.add();
    } else {
      metrics.learner_promote_failures.with({outcome.message()}).add();
    }
    done(outcome);
  };
  if (!status.ok()) return told(status);
  change_membership(change, told);
}

// The others have to hear that it is committed, and the client that it is done.
void Replica::on_removed() { removal_timer_.arm(kStopAfterRemovalMs); }

void Replica::check_version() {
  if (duties_ != nullptr) duties_->check_version();
}

bool Replica::learner_ready(uint64_t id) const {
  const raft::Tracker& tracker = pump_->core().tracker();
  const raft::Progress* learner = tracker.find(id);
  const raft::Progress* leader = tracker.find(member_id_);
  if (learner == nullptr || leader == nullptr) return false;
  return static_cast<double>(learner->match) >= 0.9 * static_cast<double>(leader->match);
}

void Replica::raise_no_space() {
  if (duties_ != nullptr) duties_->raise_no_space();
}

void Replica::raise_corrupt(uint64_t member) {
  if (duties_ != nullptr) duties_->raise_corrupt(member);
}

void Replica::when_caught_up(Lane::ReadDone done) {
  if (progress_.caught_up()) return done(Status());
  own_lane_->read_index(std::move(done));
}

void Replica::change_membership(raftpb::ConfChange change,
                                std::function<void(const Status&)> done) {
  if (progress_.files_deleted) return done(progress_.files_deleted_error());
  change.set_id(ids_.next(ports_.size() - 1));
  const uint64_t id = change.id();
  conf_changes_.emplace(id, ConfChange{executor_.now_ms() + timeout_ms_, std::move(done)});
  const Status status = pump_->propose_conf_change(change);
  if (status.ok()) return;
  const auto waiting = conf_changes_.find(id);
  const auto refused = std::move(waiting->second.done);
  conf_changes_.erase(waiting);
  refused(status);
}

// Lost with its leader, or applied by a snapshot: nobody will tell.
void Replica::expire_conf_changes() {
  std::vector<std::function<void(const Status&)>> late;
  std::erase_if(conf_changes_, [&](auto& each) {
    if (each.second.deadline_ms > executor_.now_ms()) return false;
    late.push_back(std::move(each.second.done));
    return true;
  });
  for (const auto& done : late) done(etcd::errors::kTimedOut.status());
}

}  // namespace gatehouse::replica
