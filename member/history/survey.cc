#include "member/history/survey.h"

#include <algorithm>
#include <utility>

namespace gatehouse::history {
namespace {

using Targets = std::vector<transport::FanOut::Target>;

constexpr uint64_t kRedialMs = 100;  // the interval at which peers dial a closed port
constexpr uint64_t kListenMs = 4 * kRedialMs;
constexpr uint64_t kMinQuestionMs = 1'000;
// In election timeouts.
constexpr uint64_t kForkPatience = 5;
constexpr uint64_t kVotePatience = 10;
constexpr uint64_t kLongGap = 30;  // without a leader; the restart of a member takes less

// 0 stands for none.
uint64_t earlier_term(uint64_t a, uint64_t b) { return a == 0 || b == 0 ? a + b : std::min(a, b); }

uint64_t first_unapplied(const raft::Log& log) {
  return std::max(log.applied() + 1, log.first_index());
}

}  // namespace

Survey::Survey(env::Executor& executor, const Deps& deps, std::optional<Copies> copies,
               std::function<void()> on_change, log::Logger logger)
    : executor_(executor),
      deps_(deps),
      copies_(std::move(copies)),
      on_change_(std::move(on_change)),
      logger_(std::move(logger)) {
  load_verdicts();
  deps_.peers.on_caller([this] {
    if (core().is_sole_voter() && executor_.now_ms() >= callers_due_ms_) wake();
  });
  wake();
  if (!copies_) return;
  CopyDetector& detector = copies_->detector;
  const bool known = deps_.cluster.history().known();
  const raft::Log& log = core().log();
  if (!known) {
    unproven_commit_ = {.index = log.committed(), .term = log.term(log.committed()).value_or(0)};
  }
  // A snapshot of the volume may have preserved the consent to an earlier start.
  copy_accepted_ = detector.take_consent() && !detector.is_assumed();
  if (detector.is_assumed()) facts_.votes.forgotten_term = UINT64_MAX;
  facts_.copy = detector.is_copy();
  facts_.surveyed = false;
  facts_.may_be_old_copy = facts_.listening = watches_callers_ = known && copies_->may_be_reverted;
  // A known copy also waits for peers whose last connection attempt went unanswered.
  const uint64_t dial_ms = member::peer_dialer_options(deps_.options, nullptr).timeout_ms;
  listen_until_ms_ = executor_.now_ms() + kListenMs + (detector.is_proven() ? dial_ms : 0);
}

Facts Survey::facts() const {
  Facts now = facts_;
  now.contradicted = now.contradicted || deps_.replica.pump().contradicted();
  now.has_leader = progress().leader != 0;
  const etcd::History history = deps_.cluster.history();
  now.founding = !history.known() && history.origin == etcd::History::Origin::kFounded;
  now.peer_conflicts = evidence_.conflict || deps_.peers.in_history_conflict();
  return now;
}

void Survey::tick() {
  timer_.arm(progress().published ? election_ms_ : kRedialMs);
  note_leader();
  const uint64_t now_ms = executor_.now_ms();
  if (now_ms >= members_due_ms_) ask_members();
  if (now_ms >= callers_due_ms_) ask_callers();
  if (copies_ && (now_ms >= voters_due_ms_ || progress().published)) ask_voters();
  on_change_();
}

void Survey::ask(Targets targets, uint64_t& next_ms, uint64_t pause_ms,
                 std::function<void(const std::vector<PeerHistory>&)> on_answers) {
  if (targets.empty()) return on_answers({});
  next_ms = UINT64_MAX;
  ask_histories(fan_out_, std::move(targets), std::max(kMinQuestionMs, election_ms_),
                [this, &next_ms, due_ms = executor_.now_ms() + pause_ms,
                 on_answers = std::move(on_answers)](const std::vector<PeerHistory>& answers) {
                  next_ms = due_ms;
                  on_answers(answers);
                  on_change_();
                });
}

// --- Members

void Survey::note_leader() {
  uint64_t& since = deps_.peers.standing().led_since_term;
  if (executor_.now_ms() > led_ms_ + kLongGap * election_ms_) since = 0;
  // A peer's answer may arrive when that peer, and with it the leader, has just gone.
  if (since != 0) since = led_since_term();
  if (progress().leader == 0 || !progress().published) return;
  led_ms_ = executor_.now_ms();
  since = earlier_term(led_since_term(), progress().term);
}

// A member that has restarted inherits it from its peers.
uint64_t Survey::led_since_term() const {
  return earlier_term(deps_.peers.standing().led_since_term, peers_led_since_term_);
}

void Survey::ask_members() {
  Targets targets = transport::other_members(deps_.cluster);
  // A peer that has forced a new cluster dials nobody, so it only appears to be down.
  const bool all_active = std::ranges::all_of(targets, [this](const auto& target) {
    return deps_.peers.active_since(target.addressee.member_id).has_value();
  });
  const Facts now = facts();
  if (all_active && now.has_leader && !now.abandoned && !now.peer_conflicts) targets.clear();
  ask(std::move(targets), members_due_ms_, election_ms_ - std::min(election_ms_, kRedialMs / 2),
      [this](const std::vector<PeerHistory>& answers) { on_members(answers); });
}

void Survey::on_members(const std::vector<PeerHistory>& answers) {
  if (facts_.former_cluster_calls) return;
  const membership::HistoryReport own{*deps_.cluster.history_record(), deps_.cluster.local_id()};
  if (!records_ || facts_.abandoned) load_verdicts();
  if (!answers.empty() || !core().is_sole_voter()) evidence_.conflict.reset();
  evidence_.fork.reset();
  peers_led_since_term_ = 0;
  for (const PeerHistory& peer : answers) {
    if (!peer.report) continue;
    if (membership::in_conflict(own, *peer.report)) evidence_.conflict = peer;
    if (!records_ || peer.report->record.history.id != own.record.history.id) continue;
    peers_led_since_term_ = earlier_term(peers_led_since_term_, peer.report->led_since_term);
    // One member's verdict that the history continues holds for all.
    for (const uint64_t fork : peer.report->continued_beside) {
      records_->record(fork, Verdict::kContinued);
    }
  }
  note_leader();
  judge_forks(answers);
}

void Survey::judge_forks(const std::vector<PeerHistory>& answers) {
  if (!records_) return;
  const uint64_t now_ms = executor_.now_ms();
  std::map<uint64_t, uint64_t> earlier = std::exchange(patience_ms_, {});
  for (const PeerHistory& peer : answers) {
    if (!peer.report) continue;
    const std::optional<Fork> fork = find_fork(peer.report->record, deps_.cluster.history().id);
    if (!fork) continue;
    evidence_.conflict = peer;
    evidence_.fork = fork;
    if (records_->verdicts().contains(fork->id)) continue;
    patience_ms_[fork->id] =
        earlier.try_emplace(fork->id, now_ms + kForkPatience * election_ms_).first->second;
    const std::optional<Verdict> verdict =
        judge_fork({.kept_quorum = led_since_term() != 0 && led_since_term() <= fork->left_at.term,
                    .has_leader = progress().leader != 0,
                    .sole_voter = core().is_sole_voter(),
                    .caught_up = progress().published,
                    .patience_over = now_ms >= patience_ms_[fork->id]});
    if (verdict) records_->record(fork->id, *verdict);
  }
  deps_.peers.standing().continued_beside = records_->with(Verdict::kContinued);
  const std::vector<uint64_t> abandoned = records_->with(Verdict::kAbandoned);
  facts_.abandoned = !abandoned.empty();
  if (facts_.abandoned) evidence_.abandoned_path = records_->abandoned_path(abandoned.back());
}

void Survey::load_verdicts() {
  if (records_) return records_->reload();
  const etcd::History history = deps_.cluster.history();
  if (!history.known()) return;
  records_.emplace(deps_.files, deps_.options.data_dir, history.id, logger_);
  judge_forks({});
}

// --- Callers

void Survey::ask_callers() {
  // Once it has caught up among other voters, the rules of Raft apply.
  if (progress().published && !core().is_sole_voter()) watches_callers_ = false;
  if (!is_alone() || progress().forked) return;
  Targets targets;
  std::vector<transport::Caller> callers;
  for (const auto& [id, caller] : deps_.peers.take_callers()) {
    if (!watches_callers_ || descendants_.contains(id)) continue;
    callers.push_back(caller);
    targets.push_back({caller.sender.urls});
  }
  // A restore and --force-new-cluster are the operator's choice of this data.
  const bool founded = deps_.cluster.history().origin == etcd::History::Origin::kFounded;
  for (const auto& [id, rival] : deps_.peers.rivals()) {
    if (founded) targets.push_back({rival.sender.urls});
  }
  ask(std::move(targets), callers_due_ms_, kRedialMs,
      [this, callers](const std::vector<PeerHistory>& answers) {
        if (!is_alone()) return;
        for (size_t i = 0; i < callers.size(); ++i) on_caller(callers[i], answers[i]);
        on_rivals({answers.begin() + std::ssize(callers), answers.end()});
        facts_.listening = facts_.listening && executor_.now_ms() < listen_until_ms_;
      });
}

void Survey::on_rivals(const std::vector<PeerHistory>& answers) {
  if (deps_.cluster.members()->by_id.size() == 1) evidence_.conflict.reset();
  std::vector<membership::HistoryReport> rivals;
  for (const PeerHistory& peer : answers) {
    if (!peer.report || peer.cluster_id != deps_.cluster.id() ||
        !etcd::histories_differ(peer.report->record.history.id, deps_.cluster.history().id)) {
      continue;
    }
    evidence_.conflict = peer;
    // A peer that was forced or restored since it called no longer expects this member.
    const auto call = deps_.peers.rivals().find(peer.report->member_id);
    if (call == deps_.peers.rivals().end()) continue;
    const auto claim = membership::parse_claim(call->second.history_claim);
    if (!claim || claim->id != peer.report->record.history.id) continue;
    // A learner or a removed member that was forced from this data is no former cluster.
    if (!find_fork(peer.report->record, deps_.cluster.history().id)) rivals.push_back(*peer.report);
  }
  facts_.former_cluster_calls = is_second_founding(rivals);
}

void Survey::on_caller(const transport::Caller& caller, const PeerHistory& answer) {
  const uint64_t id = caller.sender.id;
  const raft::Log& log = core().log();
  CallerFacts seen{.unknown = !has_known(id),
                   .campaigned = core().role() != raft::Role::kFollower ||
                                 log.last_index() != last_index_at_start_,
                   .attached = caller.attached};
  uint64_t applied = 0;
  if (answer.report && answer.report->member_id == id &&
      answer.report->record.history.id == deps_.cluster.history().id) {
    unanswered_.erase(id);
    const membership::Landmarks own = own_landmarks();
    const membership::Landmarks& theirs = answer.report->record.landmarks;
    // The second entry of this run has a unique request ID.
    const uint64_t unique = last_index_at_start_ + 2;
    if (own.contains(unique) && theirs.contains(unique) && own.at(unique).checksum != 0 &&
        own.at(unique) == theirs.at(unique)) {
      descendants_.insert(id);
      if (seen.unknown) {
        LOG_WARN(logger_, "ignoring a peer that has joined a clone of this member",
                 {"peer-urls", caller.sender.urls});
      }
      return;
    }
    applied = answer.report->applied_index;
    seen.answered = true;
    seen.logs_differ = membership::find_fork(own, theirs) != 0;
    seen.logs_overlap = !theirs.empty() && theirs.begin()->first <= log.last_index();
    seen.ahead = applied > log.last_index();
  } else if (seen.unknown && seen.campaigned && !seen.attached) {
    // It may just have stopped. Only a call after the failed question shows that it runs.
    seen.calls_but_never_answers = !unanswered_.insert(id).second;
    deps_.peers.take_callers();
  }
  const CallerEvidence found = judge_caller(seen);
  if (found == CallerEvidence::kNone || found < facts_.callers) return;
  facts_.callers = found;
  evidence_.caller_url = caller.sender.urls.front();
  evidence_.caller_index = applied;
}

// The founder of a grown cluster also passes through a single voter while it replays its log.
bool Survey::is_alone() const {
  if (!core().is_sole_voter()) return false;
  const raft::Log& log = core().log();
  for (uint64_t index = first_unapplied(log); index <= log.committed(); ++index) {
    if (log.at(index).type != raft::EntryType::kNormal) return false;
  }
  return true;
}

bool Survey::has_known(uint64_t id) const {
  const auto members = deps_.cluster.members();
  if (members->find(id) != nullptr || members->removed.contains(id)) return true;
  const raft::Log& log = core().log();
  for (uint64_t index = first_unapplied(log); index <= log.last_index(); ++index) {
    const raft::Entry& entry = log.at(index);
    raftpb::ConfChange change;
    if (entry.type == raft::EntryType::kConfChange &&
        change.ParseFromString(std::string(entry.data.view())) && change.node_id() == id) {
      return true;
    }
  }
  return false;
}

// Covers the whole log: a sole voter acknowledges entries before it records their commit index.
membership::Landmarks Survey::own_landmarks() const {
  const raft::Log& log = core().log();
  membership::Landmarks marks = deps_.cluster.history_record()->landmarks;
  membership::LandmarkSampler sampler(log.term(log.applied()).value_or(0));
  for (uint64_t index = first_unapplied(log); index <= log.last_index(); ++index) {
    sampler.observe(index, log.at(index).term, log.at(index).data.view(), marks);
  }
  marks.try_emplace(log.last_index(), membership::Landmark{log.last_term()});
  return marks;
}

// --- Voters

void Survey::ask_voters() {
  CHECK(copies_.has_value());
  CopyDetector& detector = copies_->detector;
  if (progress().published) {
    if (detector.is_proven()) {
      LOG_INFO(logger_, "this member was started on a copy of its data, and has caught up");
    }
    detector.set_copy(false);
    facts_.copy = facts_.assumed_alone = false;
    return;
  }
  voters_due_ms_ = UINT64_MAX;
  copies_->ask_voters([this](const autopilot::ClusterState& state) {
    voters_due_ms_ = executor_.now_ms() + election_ms_ / 5;
    if (!progress().published) on_voters(state);
    on_change_();
  });
}

void Survey::on_voters(autopilot::ClusterState state) {
  CHECK(copies_.has_value());
  CopyDetector& detector = copies_->detector;
  if (unproven_commit_ && majority_lacks(state, unproven_commit_->term, unproven_commit_->index)) {
    facts_.contradicted = true;
  }
  for (autopilot::MemberState& each : state.members) {
    if (each.member.id != state.self || !each.report) continue;
    each.report->clear_copy();  // an assumption must not be stored as evidence
    if (runs_on_copy(state, each)) detector.set_copy(true);
    each.report->set_copy(detector.is_copy());
  }
  std::optional<uint64_t>& forgotten_term = facts_.votes.forgotten_term;
  if (!copy_accepted_ && detector.is_copy() && detector.take_consent()) {
    LOG_WARN(logger_, "the operator has accepted this copy of the data; the member votes again");
    copy_accepted_ = true;
    forgotten_term.reset();
  }
  const Electorate voters = assess_voters(state);
  // Every election that it may have forgotten precedes this survey and involved one of these
  // voters.
  if (forgotten_term == UINT64_MAX && voters.conclusive) forgotten_term = voters.current_term;

  facts_.surveyed = true;
  facts_.copy = detector.is_copy() && !copy_accepted_;
  facts_.conclusive = voters.conclusive;
  facts_.assumed_alone = forgotten_term && core().is_sole_voter();
  facts_.votes.floor = {.index = voters.newest_index, .term = voters.newest_term};
  const uint64_t now_ms = executor_.now_ms();
  const bool could_elect =
      voters.has_majority && progress().leader == 0 && (voters.conclusive || !facts_.copy);
  give_up_ms_ =
      could_elect ? std::min(give_up_ms_, now_ms + kVotePatience * election_ms_) : UINT64_MAX;
  facts_.newest_cannot_win = now_ms >= give_up_ms_;
  facts_.votes.unheard.clear();
  for (const autopilot::MemberState& each : state.members) {
    if (awaits_answer(each)) facts_.votes.unheard.push_back(each.member.id);
  }
  evidence_.proven_copy = detector.is_proven();
  evidence_.awaited_voters = voters.conclusive ? voters.newest_member : voters.silent_members;
}

// A peer may know that this member is a copy, so its report must precede an election with it.
bool Survey::awaits_answer(const autopilot::MemberState& peer) {
  const uint64_t now_ms = executor_.now_ms();
  uint64_t& due_ms = answer_due_ms_.try_emplace(peer.member.id, UINT64_MAX).first->second;
  if (peer.report || peer.unmanaged) due_ms = 0;
  if (due_ms == 0) return false;
  due_ms = peer.connected ? std::min(due_ms, now_ms + kVotePatience * election_ms_) : UINT64_MAX;
  return now_ms < due_ms;
}

}  // namespace gatehouse::history
