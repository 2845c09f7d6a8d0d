#include "member/replica/pump.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "member/raft/conf_change.h"

namespace gatehouse::replica {
namespace {

// How long a proposal may take to reach the log by way of the previous leader: the longer of these.
constexpr uint64_t kForwardingMs = 500;
constexpr uint64_t kForwardingTicks = 5;

bool is_conf_change(const raft::Entry& entry) { return entry.type != raft::EntryType::kNormal; }

// Without a leader, only vote requests can spread the news that a membership change is committed.
// etcd ignores both fields in these messages.
void add_commit_to_vote_requests(const raft::Log& log, std::vector<raft::Message>& messages) {
  for (raft::Message& message : messages) {
    if (!is_vote_request(message)) continue;
    message.commit = log.committed();
    message.reject_hint = log.term(log.committed()).value_or(0);
  }
}

// Makes the leader resend the last entry that seems to be shared, so that screen() sees a fork.
void ask_for_overlap(const raft::Log& log, std::vector<raft::Message>& messages) {
  for (raft::Message& message : messages) {
    if (message.type != raft::MessageType::kAppendResponse || !message.reject ||
        message.log_term <= 1)
      continue;
    if (const auto term = log.term(message.reject_hint - 1)) {
      --message.reject_hint;
      message.log_term = *term;
    }
  }
}

}  // namespace

Pump::Pump(env::Executor& executor, const Options& options, std::unique_ptr<raft::Core> core,
           wal::LogWriter& log_writer, PeerSender& peers, CommitSink& commits, Progress& progress,
           PumpHandler& handler, log::Logger logger)
    : executor_(executor),
      options_(options),
      core_(std::move(core)),
      log_writer_(log_writer),
      peers_(peers),
      commits_(commits),
      progress_(progress),
      handler_(handler),
      logger_(std::move(logger)),
      reads_(*core_, options.first_read_context, handler, options_.slow_read_indexes, logger_),
      tick_timer_(executor, [this] { on_tick(); }) {
  progress_.term = core_->term();
  progress_.committed = core_->log().committed();
  progress_.is_learner = core_->is_learner();
}

Pump::~Pump() = default;

void Pump::start() {
  next_tick_ms_ = executor_.now_ms() + options_.tick_ms;
  tick_timer_.arm(options_.tick_ms);
  campaign_if_alone();
  turn();
}

void Pump::campaign_if_alone() {
  if (core_->role() == raft::Role::kFollower && core_->leader() == raft::kNoNode &&
      core_->is_sole_voter() && !held_alone() && !progress_.forked) {
    core_->campaign();
  }
}

bool Pump::held_alone() const { return is_held_alone(*core_, participation_, progress_.published); }

void Pump::turn() { executor_.at_turn_end(*this); }

void Pump::submit(LaneBatch batch) {
  if (batch.read_ticket != 0) reads_.want(batch.lane, batch.read_ticket);
  if (!batch.proposals.empty()) propose(std::move(batch));
  turn();
}

void Pump::propose(LaneBatch batch) {
  // Without a leader, while leadership is handed over, and while the leader is behind, proposals
  // wait: what is held was certainly not executed, so nothing is lost by trying later.
  if (held_.empty() && takes_proposals()) {
    if (proposed_.size() <= batch.lane) proposed_.resize(batch.lane + 1);
    Proposed& proposed = proposed_[batch.lane];
    if (proposed.term != core_->term()) proposed.last_id_before = proposed.last_id;
    proposed.term = core_->term();
    proposed.last_id = batch.last_id;
    // A follower's proposal may still be dropped on its way; its proposer times out.
    const Status status = core_->propose(std::move(batch.proposals));
    if (!status.ok()) {
      LOG_WARN_LIMITED(logger_, "proposals were dropped", {"error", status.message()});
    }
    return;
  }
  hold(std::move(batch));
}

void Pump::hold(LaneBatch batch) {
  const size_t room = options_.max_held_proposals - held_count_;
  if (batch.proposals.size() > room) batch.proposals.resize(room);
  if (batch.proposals.empty() || held_bytes_ > options_.max_held_bytes) return;
  for (const raft::Payload& payload : batch.proposals) held_bytes_ += payload.size();
  held_count_ += batch.proposals.size();
  held_.push_back(std::move(batch));
}

// A proposal is never sent twice: nothing proves that the first copy is gone, and neither etcd nor
// this member would detect a duplicate in the log.
void Pump::on_term_began(uint64_t term) {
  orphans_ = Orphans();
  for (const Proposed& proposed : proposed_) {
    orphans_->last_ids.push_back(proposed.term < term ? proposed.last_id : proposed.last_id_before);
  }
  if (term > transferred_term_) return report_lost();
  orphans_->due_ms =
      executor_.now_ms() + std::max(kForwardingMs, kForwardingTicks * options_.tick_ms);
}

void Pump::report_lost_when_due() {
  if (!orphans_ || executor_.now_ms() < orphans_->due_ms) return;
  // Those that have reached the log may still be waiting for a disk.
  if (orphans_->last_index == 0) orphans_->last_index = core_->log().last_index();
  if (core_->log().applied() >= orphans_->last_index) report_lost();
}

void Pump::report_lost() {
  const std::vector<uint64_t> last_ids = std::exchange(orphans_, std::nullopt)->last_ids;
  for (size_t lane = 0; lane < last_ids.size(); ++lane) {
    if (last_ids[lane] != 0) handler_.on_lost(lane, last_ids[lane]);
  }
}

void Pump::note_transfer(const raft::Message& message) {
  using raft::MessageType;
  if (message.term < core_->term()) return;
  const bool vote =
      message.type == MessageType::kVote && message.context == raft::kCampaignTransfer;
  // Appends have their own connection, so they can overtake the vote request.
  const bool overtook = message.type == MessageType::kAppend && message.term > core_->term() &&
                        core_->role() == raft::Role::kFollower && core_->leader() != raft::kNoNode;
  if (vote || overtook) transferred_term_ = message.term;
  if (message.type == MessageType::kTimeoutNow) transferred_term_ = message.term + 1;
}

bool Pump::takes_proposals() const {
  if (core_->role() == raft::Role::kLeader && core_->behind()) return false;
  return core_->leader() != raft::kNoNode && core_->transfer_target() == raft::kNoNode;
}

void Pump::participate(Participation participation) {
  if (progress_.forked) return;
  const bool was_held = held_alone();
  participation_ = std::move(participation);
  const Mode mode = participation_.mode;
  progress_.forked = mode == Mode::kLeave;
  progress_.standby = mode == Mode::kStandby;
  // A leader that has left steps down for lack of a quorum, unless it is its own.
  if (core_->is_sole_voter() ? mode == Mode::kLeave
                             : mode == Mode::kAbstain && core_->role() == raft::Role::kLeader) {
    core_->step_down();
    turn();
  } else if (was_held && !held_alone() && next_tick_ms_ != 0) {
    campaign_if_alone();
    turn();
  }
}

void Pump::report_contradiction() {
  contradicted_ = contradicted_ || !progress_.forked;
  participate({.mode = Mode::kLeave});
}

Standing Pump::standing(const raft::Message& message) const {
  const uint64_t now_ms = executor_.now_ms();
  const bool offered = message.type == raft::MessageType::kTimeoutNow;
  return {.core = *core_,
          .participation = participation_,
          .published = progress_.published,
          .may_have_lost_entries = handler_.may_have_lost_entries(),
          .fit_to_lead = !offered || (!declines_leadership_ && progress_.health(now_ms).ok()),
          .now_ms = now_ms,
          .tick_ms = options_.tick_ms};
}

void Pump::step(raft::Message message) {
  // Peers can connect before start(), when the vote limits are not set yet.
  if (next_tick_ms_ == 0) return;
  if (is_vote_request(message) && message.reject_hint != 0 && !halted_ && !progress_.left_raft() &&
      core_->tracker().find(message.from) != nullptr) {
    core_->learn_commit({.index = message.commit, .term = message.reject_hint});
    turn();
  }
  if (halted_) return;
  switch (screen(message, standing(message), probation_)) {
    case Screened::kDeliver:
      break;
    case Screened::kIgnore:
      return;
    case Screened::kForked:
      return report_contradiction();
    case Screened::kTruncated:
      halted_ = true;
      return handler_.on_log_truncated(message.commit);
  }
  note_transfer(message);
  // The core drops proposals from the start of a transfer until it knows the next leader.
  const bool between_leaders = core_->term() == transferred_term_;
  const bool early_change =
      core_->applying_conf_change() && std::ranges::any_of(message.entries, is_conf_change);
  if (message.type == raft::MessageType::kPropose && (early_change || !takes_proposals()) &&
      (core_->role() == raft::Role::kLeader || between_leaders) &&
      held_messages_.size() < options_.max_held_proposals) {
    if (held_bytes_ > options_.max_held_bytes) return;
    for (const raft::Entry& entry : message.entries) held_bytes_ += entry.data.size();
    held_messages_.push_back(std::move(message));
    return turn();
  }
  const Status status = core_->step(std::move(message));
  if (!status.ok()) {
    LOG_WARN_LIMITED(logger_, "a message from a peer was refused", {"error", status.message()});
  }
  turn();
}

void Pump::on_tick() {
  // A candidate can still win after it has left. Its ticks then make it step down.
  if (progress_.left_raft() && core_->role() != raft::Role::kLeader) {
    core_->forget_leader();
  } else if (!held_alone()) {
    core_->tick();
  }
  report_lost_when_due();
  reads_.ask_again(executor_.now_ms(), /*all=*/false);
  // A commit index that no write carried along: not needed, but a restart is quicker with it.
  if (lazy_state_) write_aside(wal::Batch());
  handler_.on_tick();
  // On a grid, so that ticks do not drift; after a stall the missed ones are not made up for.
  const uint64_t now = executor_.now_ms();
  next_tick_ms_ = std::max(next_tick_ms_ + options_.tick_ms, now + 1);
  if (now > next_tick_ms_ + options_.tick_ms) next_tick_ms_ = now + options_.tick_ms;
  tick_timer_.arm(next_tick_ms_ - now);
  turn();
}

void Pump::advance_ticks(uint64_t ticks) {
  for (uint64_t i = 0; i < ticks && !held_alone(); ++i) core_->tick();
  turn();
}

void Pump::on_turn_end() {
  if (halted_) return;
  if (held_bytes_ > 0 && takes_proposals()) held_bytes_ = 0;
  if (!held_.empty() && takes_proposals()) {
    held_count_ = 0;
    for (LaneBatch& batch : std::exchange(held_, {})) propose(std::move(batch));
  }
  if (!held_messages_.empty() && takes_proposals() && !core_->applying_conf_change()) {
    for (raft::Message& message : std::exchange(held_messages_, {})) step(std::move(message));
  }
  reads_.ask(executor_.now_ms());
  while (core_->has_ready()) handle(core_->take_ready());
}

void Pump::handle(raft::Ready ready) {
  if (ready.soft_state) {
    const raft::SoftState before = std::exchange(soft_state_, *ready.soft_state);
    if (before.leader != soft_state_.leader) {
      if (before.leader != raft::kNoNode) {
        progress_.leader_lost_ms.store(executor_.now_ms(), std::memory_order_relaxed);
      }
      progress_.leader = soft_state_.leader;
      if (soft_state_.leader != raft::kNoNode) reads_.ask_again(executor_.now_ms(), /*all=*/true);
    }
    progress_.is_leader = soft_state_.role == raft::Role::kLeader;
    progress_.term = core_->term();
    handler_.on_soft_state(before, soft_state_);
  }
  if (ready.hard_state) progress_.term = ready.hard_state->term;
  // In this order, and before others hear of it (Progress::caught_up()): who sees that this member
  // leads alone sees all it has committed.
  progress_.committed.store(core_->log().committed(), std::memory_order_release);
  progress_.leads_alone.store(core_->reads_need_no_quorum(), std::memory_order_release);

  add_commit_to_vote_requests(core_->log(), ready.messages);
  add_commit_to_vote_requests(core_->log(), ready.after_persist);
  if (!progress_.published) {
    ask_for_overlap(core_->log(), ready.messages);
    ask_for_overlap(core_->log(), ready.after_persist);
  }
  if (!ready.messages.empty()) peers_.send(std::move(ready.messages));
  if (ready.snapshot) {
    CHECK(ready.committed.empty());
    progress_.is_learner = core_->is_learner();
  }
  if (!ready.entries.empty()) handler_.on_appended(ready.entries);
  if (ready.persist_sequence != 0) write(ready);
  if (prompt_commits_ && lazy_state_ && progress_.is_leader && !core_->is_sole_voter()) {
    write_aside(wal::Batch());
  }
  if (!ready.committed.empty()) deliver(std::move(ready.committed));
  for (const raft::ReadState& state : ready.read_states) {
    reads_.on_read_state(state, progress_.applied.load(std::memory_order_relaxed));
  }
}

// A membership change takes effect only when its commit index is durable. Otherwise a power failure
// would bring back the former voters, of which a majority may no longer exist.
void Pump::deliver(std::vector<raft::Entry> committed) {
  const bool changes_membership = std::ranges::any_of(committed, [this](const raft::Entry& entry) {
    return is_conf_change(entry) && entry.index > committed_at_start_;
  });
  if (changes_membership) {
    undelivered_.push_back({last_batch_ + 1, std::move(committed)});
    lazy_state_ = core_->hard_state();
    wal::Batch batch;
    batch.must_sync = true;
    batch.owner_has_peers = core_->tracker().members().size() != 1;
    write_aside(std::move(batch));
  } else if (undelivered_.empty()) {
    commits_.on_committed(nullptr, std::move(committed));
  } else {
    undelivered_.push_back({undelivered_.back().batch, std::move(committed)});
  }
}

void Pump::write(raft::Ready& ready) {
  handed_sequence_ = ready.persist_sequence;
  if (!ready.after_persist.empty() || ready.snapshot) {
    unsent_.push_back({ready.persist_sequence, std::move(ready.after_persist), ready.snapshot});
  }
  if (ready.hard_state) lazy_state_ = ready.hard_state;
  if (ready.must_sync || !ready.entries.empty() || ready.snapshot) {
    wal::Batch batch;
    batch.state = std::exchange(lazy_state_, std::nullopt);
    batch.entries = std::move(ready.entries);
    batch.must_sync = true;
    batch.owner_has_peers = core_->tracker().members().size() != 1;
    if (ready.snapshot) {
      batch.snapshots.push_back(
          {ready.snapshot->index, ready.snapshot->term, ready.snapshot->conf_state});
      batch.release_before = ready.snapshot->index;
    }
    written_sequence_ = ready.persist_sequence;
    append(std::move(batch));
  } else {
    finish_writes();
  }
}

void Pump::write_aside(wal::Batch batch) {
  batch.state = std::exchange(lazy_state_, std::nullopt);
  append(std::move(batch));
}

void Pump::append(wal::Batch batch) {
  const uint64_t stall_ms = options_.tick_ms * core_->options().election_ticks;
  writing_.push_back({++last_batch_, written_sequence_, executor_.now_ms() + stall_ms});
  publish_oldest_write();
  if (log_writer_.append(std::move(batch), last_batch_)) on_durable(last_batch_);
}

void Pump::publish_oldest_write() {
  progress_.log_stalls_at_ms.store(
      writing_.empty() ? Progress::kNever : writing_.front().stalls_at_ms,
      std::memory_order_relaxed);
}

void Pump::on_durable(uint64_t batch) {
  CHECK(batch <= last_batch_);
  if (halted_) return;
  const uint64_t before = durable_sequence_;
  while (!writing_.empty() && writing_.front().batch <= batch) {
    durable_sequence_ = writing_.front().sequence;
    writing_.pop_front();
  }
  publish_oldest_write();
  while (!undelivered_.empty() && undelivered_.front().batch <= batch) {
    std::vector<raft::Entry> entries = std::move(undelivered_.front().entries);
    undelivered_.pop_front();
    commits_.on_committed(nullptr, std::move(entries));
  }
  if (durable_sequence_ == before) return;
  finish_writes();
  turn();
}

// What needs no write of its own is done with the last write before it.
void Pump::finish_writes() {
  const uint64_t done =
      durable_sequence_ == written_sequence_ ? handed_sequence_ : durable_sequence_;
  std::vector<raft::Message> messages;
  while (!unsent_.empty() && unsent_.front().sequence <= done) {
    Unsent ready = std::move(unsent_.front());
    unsent_.pop_front();
    messages.insert(messages.end(), std::make_move_iterator(ready.messages.begin()),
                    std::make_move_iterator(ready.messages.end()));
    if (ready.snapshot) commits_.on_committed(std::move(ready.snapshot), {});
  }
  if (!messages.empty()) peers_.send(std::move(messages));
  if (done != 0) core_->persisted(done);
}

void Pump::on_applied(uint64_t index) {
  core_->applied_to(index);
  reads_.on_applied(index);
  campaign_if_alone();  // a new cluster's first entry is what makes it so
  turn();
}

Result<raftpb::ConfState> Pump::apply_conf_change(const raftpb::ConfChangeV2& change) {
  Result<raftpb::ConfState> state = core_->apply_conf_change(change);
  progress_.is_learner = core_->is_learner();
  progress_.leads_alone = core_->reads_need_no_quorum();
  turn();
  return state;
}

void Pump::on_snapshot(std::shared_ptr<const raft::Snapshot> snapshot, uint64_t compact_to) {
  core_->set_snapshot(std::move(snapshot));
  core_->compact(compact_to);
}

Status Pump::propose_conf_change(const raftpb::ConfChange& change) {
  if (core_->applying_conf_change() && held_messages_.size() < options_.max_held_proposals) {
    raft::Message& held = held_messages_.emplace_back();
    held.type = raft::MessageType::kPropose;
    held.from = held.to = core_->id();
    raft::Entry& entry = held.entries.emplace_back();
    entry.type = raft::EntryType::kConfChange;
    entry.data = raft::Payload(raft::encode(change));
    return {};
  }
  const Status status = core_->propose_conf_change(change);
  turn();
  return status;
}

void Pump::transfer_leader(raft::NodeId to) {
  core_->transfer_leader(to);
  turn();
}

void Pump::campaign() {
  core_->campaign();
  turn();
}

void Pump::report_unreachable(raft::NodeId id) {
  core_->report_unreachable(id);
  turn();
}

void Pump::report_gone(raft::NodeId id) {
  core_->leader_gone(id);
  turn();
}

void Pump::report_snapshot(raft::NodeId id, bool arrived) {
  core_->report_snapshot(id, arrived);
  turn();
}

}  // namespace gatehouse::replica
