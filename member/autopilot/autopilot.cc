#include "member/autopilot/autopilot.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/base/hex.h"
#include "member/membership/conf_change.h"
#include "member/membership/history_record.h"
#include "member/membership/peer_urls.h"
#include "proto/rpc.pb.h"

namespace gatehouse::autopilot {

namespace {

// Between surveys: during a repair, while a repair is blocked, and otherwise.
constexpr uint64_t kRepairIntervalMs = 200;
constexpr uint64_t kBlockedIntervalMs = 1'000;
constexpr uint64_t kIdleIntervalMs = 5'000;
// An obstacle is reported once it has lasted longer than an election or a restart.
constexpr uint64_t kBlockedAfterMs = 3'000;
// Deletes keep advancing the revision, and compacting after each would starve the other actions.
constexpr uint64_t kCompactionPauseMs = 5'000;
constexpr uint64_t kCandidateLifetimeMs = 15'000;
// Each candidate costs a connection per survey. The others repeat their request.
constexpr size_t kMaxCandidates = 16;
// Lets the response to the coordinator leave before the member stops.
constexpr uint64_t kRejoinDelayMs = 50;

void propose_request(replica::Replica& replica, apply::Kind kind,
                     const google::protobuf::MessageLite& message,
                     std::function<void(const Status&)> done) {
  const std::string body = message.SerializeAsString();
  apply::Request request;
  request.kind = kind;
  request.body = body;
  replica.own_lane().propose(
      request, [done = std::move(done)](const apply::Outcome& outcome) { done(outcome.status); });
}

// With --force-new-cluster, the operator has chosen this data.
bool may_be_reverted(const Autopilot::Deps& deps) {
  return !deps.first_start && !deps.options.force_new_cluster;
}

}  // namespace

Autopilot::Autopilot(env::Executor& executor, Deps deps, log::Logger logger)
    : executor_(executor),
      deps_(std::move(deps)),
      logger_(std::move(logger)),
      replay_index_(deps_.replica.progress().committed),
      poll_(executor, deps_.peers.pool(),
            1'000 + static_cast<uint64_t>(deps_.options.election_timeout.count())),
      quick_poll_(
          executor, deps_.peers.pool(),
          std::max<uint64_t>(1'000, static_cast<uint64_t>(deps_.options.election_timeout.count()))),
      disk_guard_(executor, deps_.urgent, deps_.disk, deps_.options, deps_.state.backend,
                  [this] { standby_.on_disk_sample(); }),
      control_(executor, deps_.urgent, deps_.disk.files, deps_.options.data_dir, logger_),
      commands_(executor, quick_survey(), control_),
      standby_(executor,
               {deps_.replica, deps_.participant, deps_.state.cluster, deps_.state.backend,
                disk_guard_, quick_survey(), [this](bool refuse) { refuse_writes(refuse); }},
               logger_),
      copies_(executor, deps_.background, {deps_.disk.files, deps_.disk.identify},
              deps_.options.data_dir, deps_.options.autopilot_assume_copy && may_be_reverted(deps_),
              logger_),
      rejoin_timer_(executor, [this] {
        deps_.host.on_fatal(Status(StatusCode::kDataLoss, rejoin_reason_));
      }) {
  deps_.replica.pump().record_commits_promptly();
  deps_.peers.set_autopilot([this](const std::string& body, transport::PeerPortHooks::Reply reply) {
    serve(body, std::move(reply));
  });
  timer_.arm(kRepairIntervalMs);
}

Autopilot::~Autopilot() { deps_.peers.set_autopilot(nullptr); }

// Members that were started on each other's volumes answer at each other's URLs, one of which may
// be this member's own.
history::Survey::Copies Autopilot::copies() {
  const auto ask_voters = [this](std::function<void(const ClusterState&)> done) {
    std::vector<Poll::Target> targets = transport::other_members(deps_.state.cluster);
    const auto members = deps_.state.cluster.members();
    const membership::Member* own = members->find(self());
    if (own != nullptr && !targets.empty() &&
        own->peer_urls != member::url_texts(deps_.options.initial_advertise_peer_urls)) {
      targets.push_back({own->peer_urls, targets.front().addressee});
      targets.back().addressee.member_id = self();
    }
    for (Poll::Target& target : targets) target.addressee.any_member = true;
    ask(quick_poll_, std::move(targets),
        [this, done = std::move(done)](const std::vector<Poll::Answer>& answers) {
          done(assemble(answers));
        });
  };
  return {copies_, ask_voters, may_be_reverted(deps_)};
}

Autopilot::Position Autopilot::position() const {
  const auto view = deps_.state.store.view();
  return {deps_.replica.progress().committed, view->revision(), view->compacted()};
}

bool Autopilot::keys_unchanged_since(const Position& then) const {
  const Position now = position();
  return now.revision == then.revision && now.compacted == then.compacted;
}

void Autopilot::confirm_majority(std::function<void(bool)> done) {
  const replica::Progress& progress = deps_.replica.progress();
  if (progress.leader == 0) return done(false);
  replica::Lane& lane = deps_.replica.own_lane();
  lane.read_index(lane.interruptible(
      [&progress]() -> std::optional<Status> {
        if (progress.leader != 0) return std::nullopt;
        return unavailable("no leader");
      },
      lifetime_.guard([done = std::move(done)](const Status& status) { done(status.ok()); })));
}

// --- Requests of peers

void Autopilot::serve(const std::string& body, transport::PeerPortHooks::Reply reply) {
  autopilotpb::Request request;
  if (!request.ParseFromString(body)) return reply({.status = 400, .body = "malformed request\n"});
  obey(request);
  const auto respond = [this, list = request.list_members(),
                        reply =
                            std::make_shared<decltype(reply)>(std::move(reply))](bool confirmed) {
    autopilotpb::Response response;
    *response.mutable_report() = report();
    response.set_blank(deps_.replica.pump().core().log().last_index() == 0);
    if (list && deps_.replica.progress().applied >= replay_index_ &&
        deps_.state.cluster.members()->find(self()) != nullptr) {
      response.set_members(deps_.peers.members_json());
      response.set_confirmed(confirmed);
    }
    (*reply)({.content_type = "application/protobuf", .body = response.SerializeAsString()});
  };
  request.list_members() ? confirm_majority(respond) : respond(false);
}

autopilotpb::MemberReport Autopilot::report() const {
  const replica::Progress& progress = deps_.replica.progress();
  const backend::Backend& backend = deps_.state.backend;
  const uint64_t now_ms = executor_.now_ms();
  autopilotpb::MemberReport out;
  out.set_id(self());
  out.set_working(progress.leader != 0 &&
                  (progress.damage.stuck || progress.disk_health(now_ms).ok()) &&
                  rejoin_reason_.empty());
  out.set_applied_index(progress.applied);
  // The quota also counts uncommitted writes. Pending pages would become free with the next commit,
  // which may never come while writes are refused.
  const uint64_t size = backend.size_bytes();
  out.set_database_bytes(std::max(size, backend.expected_size_bytes()));
  out.set_in_use_bytes(backend.size_live_bytes() + out.database_bytes() - size);
  out.set_quota_bytes(deps_.state.quota_bytes);
  out.set_free_bytes(disk_guard_.data().assumed_free_bytes());
  out.set_reserve_bytes(disk_guard_.data().reserve_bytes());
  out.set_disk_low(disk_guard_.low());
  out.set_defragmenting(defragmenting_ || backend.defragmenting());
  out.set_since_defragment_ms(defragmented_ms_ ? now_ms - *defragmented_ms_ : UINT64_MAX);
  out.set_defragment_failed(defragment_failed_);
  *out.mutable_control() = control_.durable();
  out.set_verified(!backend.adopted());
  out.set_damaged(progress.damage.found);
  out.set_stuck(progress.damage.stuck);
  out.set_standby(progress.standby);
  out.set_last_index(deps_.replica.pump().core().log().last_index());
  out.set_last_term(deps_.replica.pump().core().log().last_term());
  out.set_term(deps_.replica.pump().core().term());
  out.set_caught_up(progress.published);
  copies_.fill(out);
  deps_.journal.fill(out);
  return out;
}

void Autopilot::obey(const autopilotpb::Request& request) {
  const auto urls =
      membership::parse_urls({request.candidate_urls().begin(), request.candidate_urls().end()});
  if (urls.ok() && (candidates_.size() < kMaxCandidates || candidates_.contains(*urls))) {
    candidates_[*urls] = executor_.now_ms() + kCandidateLifetimeMs;
  }
  // A survey also goes to the URLs of candidates, where a member of another cluster may answer.
  if (request.cluster_id() == deps_.state.cluster.id()) control_.merge(request.control());
  if (request.defragment()) defragment();
  // No vote overrules valid checksums, whichever release the coordinator runs.
  if (!request.rejoin_reason().empty() && deps_.state.alarms.any(alarm::kCorrupt) &&
      deps_.state.backend.adopted()) {
    rejoin_reason_ = request.rejoin_reason();
    rejoin_timer_.arm(kRejoinDelayMs);
  }
}

void Autopilot::defragment() {
  if (std::exchange(defragmenting_, true)) return;
  LOG_INFO(logger_, "starting defragment");
  const auto result = std::make_shared<Status>();
  const auto finish = [this, result] {
    defragmenting_ = false;
    defragmented_ms_ = executor_.now_ms();
    defragment_failed_ = !result->ok();
    if (defragment_failed_) {
      autopilotpb::Event event = describe({Action::Kind::kDefragment, self(), ""});
      event.set_error(result->message());
      return deps_.journal.record(event);
    }
    LOG_INFO(logger_, "finished defragment");
    deps_.replica.wake_writer();  // readers release the old file
  };
  deps_.background.run(
      executor_, [&backend = deps_.state.backend, result] { *result = backend.defragment(); },
      lifetime_.guard(finish));
}

// --- The survey

bool Autopilot::repair_pending() const {
  const auto members = deps_.state.cluster.members();
  return !candidates_.empty() || deps_.state.alarms.any(alarm::kNoSpace) ||
         deps_.state.alarms.any(alarm::kCorrupt) ||
         std::ranges::any_of(members->by_id, [](const auto& each) {
           return each.second.is_learner && is_promotable(each.first);
         });
}

void Autopilot::tick() {
  deps_.journal.show(control_.current(), deps_.host.unix_ms(), deps_.replica.progress().standby);
  const uint64_t now_ms = executor_.now_ms();
  std::erase_if(candidates_, [&](const auto& each) { return each.second <= now_ms; });
  uint64_t interval_ms = repair_pending() || !previous_ ? kRepairIntervalMs : kIdleIntervalMs;
  if (!waiting_.empty()) {
    interval_ms =
        now_ms < waiting_since_ms_ + kBlockedAfterMs ? kRepairIntervalMs : kBlockedIntervalMs;
  }
  if (now_ms < surveyed_ms_ + interval_ms) return timer_.arm(kRepairIntervalMs);

  std::vector<Poll::Target> targets = transport::other_members(deps_.state.cluster);
  for (const auto& [urls, expiry_ms] : candidates_) targets.push_back({urls});
  ask(poll_, std::move(targets), [this](std::vector<Poll::Answer> answers) {
    confirm_majority(
        [this, answers = std::move(answers)](bool confirmed) { on_survey(answers, confirmed); });
  });
}

void Autopilot::ask(Poll& poll, std::vector<Poll::Target> targets, Poll::Done done) {
  autopilotpb::Request request;
  *request.mutable_control() = control_.current();
  request.set_cluster_id(deps_.state.cluster.id());
  poll.start(std::move(targets), request,
             [this, done = std::move(done)](std::vector<Poll::Answer> answers) mutable {
               for (const Poll::Answer& answer : answers) {
                 if (answer.target.addressee.member_id != 0)
                   control_.merge(answer.response.report().control());
               }
               done(std::move(answers));
             });
}

Survey Autopilot::quick_survey() {
  return [this](const std::set<uint64_t>& skipped, std::function<void(const ClusterState&)> done) {
    std::vector<Poll::Target> targets = transport::other_members(deps_.state.cluster);
    std::erase_if(targets,
                  [&](const auto& each) { return skipped.contains(each.addressee.member_id); });
    ask(quick_poll_, std::move(targets),
        [this, done = std::move(done)](const std::vector<Poll::Answer>& answers) {
          done(assemble(answers));
        });
  };
}

ClusterState Autopilot::assemble(const std::vector<Poll::Answer>& answers) const {
  ClusterState state;
  state.self = self();
  state.unix_ms = deps_.host.unix_ms();
  state.control = control_.current();
  state.catchup_entries = deps_.options.snapshot_catchup_entries;
  const auto members = deps_.state.cluster.members();
  for (const auto& [id, member] : members->by_id) {
    MemberState& each = state.members.emplace_back();
    each.member = member;
    each.connected = id == self() || deps_.peers.active_since(id).has_value();
    if (id == self()) {
      each.report = report();
      continue;
    }
    for (const Poll::Answer& answer : answers) {
      const transport::Addressee& asked = answer.target.addressee;
      if (asked.member_id == id) each.unmanaged = answer.unmanaged;
      if ((asked.member_id == id || asked.any_member) && answer.response.report().id() == id) {
        each.report = answer.response.report();
      }
    }
  }
  for (const Poll::Answer& answer : answers) {
    if (answer.target.addressee.member_id == 0 &&
        urls_of(answer.response.candidate()) == answer.target.urls) {
      state.candidates.push_back(answer.response.candidate());
    }
  }
  for (const alarm::Alarm& each : deps_.state.alarms.list()) {
    if (each.type == alarm::kNoSpace) state.nospace.push_back(each.member);
    if (each.type == alarm::kCorrupt) state.corrupt.push_back(each.member);
  }
  state.max_learners = static_cast<size_t>(deps_.options.max_learners);
  const int64_t expired = deps_.replica.expired_revision();
  if (expired > std::max<int64_t>(position().compacted, 1) &&
      executor_.now_ms() >= next_compaction_ms_) {
    state.compactable = expired;
  }
  return state;
}

void Autopilot::on_survey(const std::vector<Poll::Answer>& answers, bool confirmed) {
  for (const Poll::Answer& answer : answers) {
    if (!answer.response.has_report()) continue;
    if (answer.target.addressee.member_id != 0) deps_.journal.merge(answer.response.report());
    candidates_.erase(answer.target.urls);
  }
  state_ = assemble(answers);
  copies_.observe(state_);
  const std::optional<Position> settled = std::exchange(previous_, std::nullopt);
  const std::string& obstacle = deps_.participant.obstacle();
  if (deps_.replica.progress().left_raft() || (!confirmed && !obstacle.empty())) {
    return end_survey(obstacle);
  }
  if (!confirmed) {
    // A member that is still receiving its data cannot judge the cluster.
    const auto members = deps_.state.cluster.members();
    const membership::Member* own = members->find(self());
    return end_survey(own != nullptr && own->started() ? decide(state_).reason : "");
  }
  previous_ = position();
  if (!settled) return end_survey("");
  state_.leader = deps_.replica.progress().leader;
  state_.settled_index = settled->committed;

  const MemberState* acting = coordinator(state_);
  if (acting == nullptr || acting->member.id != self()) {
    return end_survey(acting != nullptr && acting->report ? acting->report->waiting() : "");
  }
  const Action action = decide(state_);
  action.kind == Action::Kind::kCompareHashes ? compare_hashes(*settled) : conclude(action);
}

// CORRUPT stops all writes, so members that have caught up must have the same current hash.
void Autopilot::compare_hashes(const Position& settled) {
  const uint64_t began_ms = executor_.now_ms();
  if (began_ms < next_hashing_ms_ || !keys_unchanged_since(settled)) return end_survey(waiting_);
  const auto own = std::make_shared<Result<mvcc::HashResult>>(internal_error("not computed"));
  const auto judge = [this, own, settled, began_ms](const std::vector<member::PeerHash>& peers) {
    if (!keys_unchanged_since(settled)) return end_survey("");
    for (MemberState& each : state_.members) {
      if (each.member.id == self() && own->ok()) {
        each.hash = StoreHash{(*own)->revision, (*own)->compact_revision, (*own)->hash};
      }
      for (const member::PeerHash& peer : peers) {
        if (peer.member != each.member.id || !peer.status.ok()) continue;
        each.hash = StoreHash{peer.newest, peer.hash.compact_revision, peer.hash.hash};
      }
    }
    if (!member::hash_is_stable(*deps_.state.store.view(), 0)) {
      for (MemberState& each : state_.members) {
        if (each.hash) each.hash->hash = 0;
      }
    }
    state_.hashed = true;
    state_.control = control_.current();
    const Action action = decide(state_);
    // While an operator is needed, hash at most a quarter of the time.
    if (action.kind == Action::Kind::kWait) {
      next_hashing_ms_ = began_ms + 4 * (executor_.now_ms() - began_ms);
    }
    conclude(action);
  };
  deps_.background.run(
      executor_, [&store = deps_.state.store, own] { *own = store.hash_kv(0); },
      lifetime_.guard([this, judge] { deps_.peers.hashes().ask(0, lifetime_.guard(judge)); }));
}

void Autopilot::conclude(const Action& action) {
  if (action.kind == Action::Kind::kNone || action.kind == Action::Kind::kWait) {
    return end_survey(action.reason);
  }
  if (action.kind == Action::Kind::kCountReplacement) {
    control_.merge(with_replacement(control_.current(), action.member, describe(action).member(),
                                    state_.unix_ms));
    // Sent now, it is stored by the next survey.
    ask(poll_, transport::other_members(deps_.state.cluster),
        [](const std::vector<Poll::Answer>&) {});
    return end_survey("");
  }
  execute(action, [this, name = std::string(action_name(action.kind))](const Status& status) {
    end_survey(status.ok() ? "" : name + " failed: " + status.message());
  });
}

void Autopilot::end_survey(const std::string& waiting) {
  surveyed_ms_ = executor_.now_ms();
  if (waiting_.empty()) waiting_since_ms_ = surveyed_ms_;
  const std::string obstacle = deps_.replica.progress().damage.found ? rejoin_obstacle() : "";
  waiting_ = obstacle.empty() ? waiting : obstacle;
  deps_.journal.set_waiting(surveyed_ms_ >= waiting_since_ms_ + kBlockedAfterMs ? waiting_ : "");
  timer_.arm(kRepairIntervalMs);
}

// --- Actions

void Autopilot::refuse_writes(bool refuse) {
  deps_.disk_low = refuse;
  if (!refuse || raising_ || deps_.replica.progress().leader == 0 ||
      !deps_.state.alarms.list(alarm::kNoSpace, self()).empty()) {
    return;
  }
  raising_ = true;
  execute({Action::Kind::kRaiseNoSpace, self(), disk_guard_.shortage()},
          [this](const Status&) { raising_ = false; });
}

autopilotpb::Event Autopilot::describe(const Action& action) const {
  autopilotpb::Event event;
  event.set_unix_ms(deps_.host.unix_ms());
  event.set_action(std::string(action_name(action.kind)));
  event.set_reason(action.reason);
  const auto members = deps_.state.cluster.members();
  if (action.kind == Action::Kind::kAddLearner) {
    event.set_member(state_.candidates[action.candidate].name());
  } else if (const membership::Member* member = members->find(action.member)) {
    event.set_member(display_name(*member));
  } else if (action.member != 0) {
    event.set_member(to_hex(action.member));
  }
  return event;
}

void Autopilot::execute(const Action& action, Done done) {
  const auto event = std::make_shared<autopilotpb::Event>(describe(action));
  LOG_INFO(logger_, "autopilot action", {"action", event->action()}, {"member", event->member()},
           {"reason", event->reason()});
  dispatch(action, lifetime_.guard([this, event, done = std::move(done)](const Status& status) {
    event->set_error(status.message());
    deps_.journal.record(*event);
    done(status);
  }));
}

void Autopilot::dispatch(const Action& action, Done done) {
  using enum Action::Kind;
  replica::Replica& replica = deps_.replica;
  switch (action.kind) {
    case kStopReplacing: {
      Control stopped = control_.current();
      stopped.set_limit_reached(true);
      control_.merge(stopped);
      return done(Status());
    }
    case kRemove: {
      raftpb::ConfChange change = membership::remove_change(0, action.member);
      change.set_context(std::string(membership::kReplacedContext));
      return replica.change_membership(change, std::move(done));
    }
    case kPromote:
      return replica.change_membership(membership::promote_change(0, action.member),
                                       std::move(done));
    case kAddLearner: {
      const autopilotpb::Candidate& candidate = state_.candidates[action.candidate];
      const uint64_t random = deps_.host.entropy();
      membership::Member learner;
      learner.id = candidate.stay_learner() ? random : promotable_id(random);
      learner.peer_urls = urls_of(candidate);
      learner.is_learner = true;
      return replica.change_membership(membership::add_change(0, learner), std::move(done));
    }
    case kReplace:
    case kDefragment: {
      autopilotpb::Request request;
      request.set_defragment(action.kind == kDefragment);
      if (action.kind == kReplace) request.set_rejoin_reason(action.reason);
      return command(action.member, request, std::move(done));
    }
    case kCompact: {
      etcdserverpb::CompactionRequest request;
      request.set_revision(state_.compactable);
      request.set_physical(true);  // defragmentation should see all the pages that it frees
      return propose_request(replica, apply::Kind::kCompaction, request,
                             lifetime_.guard([this, done = std::move(done)](const Status& status) {
                               next_compaction_ms_ = executor_.now_ms() + kCompactionPauseMs;
                               done(status);
                             }));
    }
    case kRaiseNoSpace:
    case kClearNoSpace:
    case kClearCorrupt: {
      etcdserverpb::AlarmRequest request;
      request.set_action(action.kind == kRaiseNoSpace ? etcdserverpb::AlarmRequest::ACTIVATE
                                                      : etcdserverpb::AlarmRequest::DEACTIVATE);
      request.set_alarm(action.kind == kClearCorrupt ? etcdserverpb::CORRUPT
                                                     : etcdserverpb::NOSPACE);
      request.set_memberid(action.member);
      return propose_request(replica, apply::Kind::kAlarm, request, std::move(done));
    }
    case kNone:
    case kWait:
    case kCompareHashes:
    case kCountReplacement:
      CHECK_MSG(false, "not an executable action");
  }
}

void Autopilot::command(uint64_t id, const autopilotpb::Request& request, Done done) {
  if (id == self()) {
    obey(request);
    return done(Status());
  }
  const auto members = deps_.state.cluster.members();
  const membership::Member* member = members->find(id);
  if (member == nullptr) return done(not_found("the member was removed"));
  poll_.start({Poll::Target{member->peer_urls,
                            {deps_.state.cluster.id(), id, deps_.state.cluster.history_claim(id)}}},
              request, [done = std::move(done)](const std::vector<Poll::Answer>& answers) {
                done(answers.front().status);
              });
}

}  // namespace gatehouse::autopilot
