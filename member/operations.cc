#include "member/operations.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "common/codec/proto_fields.h"
#include "common/rpc/typed.h"
#include "etcd/errors.h"
#include "proto/lease.pb.h"
#include "proto/rpc.pb.h"

namespace gatehouse::member {

namespace {

// The answer goes to the loop that asked.
api::Operator::Done on(env::Executor& executor, api::Operator::Done done) {
  return [&executor, done = std::move(done)](const Status& status) {
    executor.post([done, status] { done(status); });
  };
}

// As etcd: peers that answered for so long count as healthy.
constexpr uint64_t kHealthyMs = 5'000;

// An heir that has not begun to lead by then, though a heartbeat is as long as messages take.
constexpr uint64_t kPatienceHeartbeats = 3;

// A stopping leader that has stepped down waits this long to hear from its successor.
constexpr uint64_t kSuccessorWaitMs = 1000;
// It then stays for a heartbeat interval, and at least this long, to forward proposals.
constexpr uint64_t kMinLingerMs = 100;

transport::Question lease_question(std::string path, std::string body) {
  return {.path = std::move(path),
          .method = "POST",
          .content_type = "application/protobuf",
          .body = std::move(body),
          .answers = {404}};
}

Result<int64_t> renewed(const Result<transport::Fetched>& answer) {
  if (!answer.ok()) return answer.status();
  etcdserverpb::LeaseKeepAliveResponse response;
  if (answer->status == 404) return etcd::errors::kLeaseNotFound.status();
  GATEHOUSE_RETURN_IF_ERROR(rpc::parse_message(answer->body, response));
  return response.ttl();
}

Result<std::string> time_left(const Result<transport::Fetched>& answer) {
  if (!answer.ok()) return answer.status();
  leasepb::LeaseInternalResponse response;
  if (answer->status == 404) return etcd::errors::kLeaseNotFound.status();
  GATEHOUSE_RETURN_IF_ERROR(rpc::parse_message(answer->body, response));
  etcdserverpb::LeaseTimeToLiveResponse* told = response.mutable_leasetimetoliveresponse();
  told->clear_header();  // the asked member's own goes before
  return told->SerializeAsString();
}

}  // namespace

Operations::Operations(env::Executor& executor, membership::Cluster& cluster,
                       bool strict_reconfiguration, uint64_t heartbeat_ms)
    : executor_(executor),
      cluster_(cluster),
      strict_(strict_reconfiguration),
      heir_patience_ms_(kPatienceHeartbeats * heartbeat_ms) {}

struct Operations::Transfer {
  uint64_t target;
  uint64_t deadline_ms;
  Done done;
  std::optional<env::Timer> timer;
};

void Operations::move_leader(replica::Lane& lane, uint64_t target, Done done) {
  executor_.post([this, target, done = on(lane.executor(), std::move(done))]() mutable {
    if (replica_->progress().leader == target) return done(Status());
    replica_->pump().transfer_leader(target);
    auto transfer = std::make_shared<Transfer>();
    transfer->target = target;
    transfer->deadline_ms = executor_.now_ms() + replica_->timeout_ms();
    transfer->done = std::move(done);
    watch_transfer(std::move(transfer));
  });
}

void Operations::watch_transfer(std::shared_ptr<Transfer> transfer) {
  constexpr uint64_t kLookMs = 20;
  Transfer& it = *transfer;
  it.timer.emplace(executor_, [this, transfer] {
    if (replica_->progress().leader == transfer->target) {
      transfer->done(Status());
    } else if (executor_.now_ms() >= transfer->deadline_ms) {
      transfer->done(etcd::errors::kTransferTimedOut.status());
    } else {
      transfer->timer->arm(kLookMs);
      return;
    }
    // The timer holds the transfer and is part of it: let go from outside of its callback.
    executor_.post([transfer] { transfer->timer.reset(); });
  });
  it.timer->arm(kLookMs);
}

struct Operations::HandOver {
  std::function<void()> done;
  std::set<uint64_t> asked;
  uint64_t heir = raft::kNoNode;  // the last of them
  uint64_t asked_ms = 0;
  std::optional<uint64_t> leave_ms;  // once the successor is known
  std::optional<env::Timer> timer;
};

void Operations::hand_over(std::function<void()> done) {
  executor_.post([this, done = std::move(done)] {
    replica_->pump().decline_leadership();
    auto hand_over = std::make_shared<HandOver>();
    hand_over->done = done;
    hand_over->asked_ms = executor_.now_ms();
    if (!go_on(*hand_over)) return done();
    watch_hand_over(hand_over);
  });
}

bool Operations::could_inherit(const raft::Progress& member) const {
  return member.id != replica_->pump().core().id() && !member.is_learner &&
         peers_->active_since(member.id);
}

// The voter that has most of the log, of those that are connected now: one that has answered lately
// may have ended since.
bool Operations::ask_next_heir(HandOver& hand_over) {
  replica::Pump& pump = replica_->pump();
  const raft::Progress* heir = nullptr;
  for (const raft::Progress& member : pump.core().tracker().members()) {
    const bool able =
        could_inherit(member) && member.recent_active && !hand_over.asked.contains(member.id);
    if (able && (heir == nullptr || member.match > heir->match)) heir = &member;
  }
  if (heir == nullptr) return false;
  hand_over.asked.insert(heir->id);
  hand_over.heir = heir->id;
  hand_over.asked_ms = executor_.now_ms();
  pump.transfer_leader(heir->id);
  return true;
}

bool Operations::go_on(HandOver& hand_over) {
  const raft::Core& core = replica_->pump().core();
  const bool late = executor_.now_ms() >= hand_over.asked_ms + heir_patience_ms_;
  if (hand_over.heir == raft::kNoNode) {
    const bool leads = core.role() == raft::Role::kLeader;
    if (leads && ask_next_heir(hand_over)) return true;
    // A candidate, or a leader that nobody has answered yet: those who voted for it would wait an
    // election timeout if it left now.
    const auto connected = [this](const raft::Progress& member) { return could_inherit(member); };
    return !late && (leads || core.role() == raft::Role::kCandidate) &&
           std::ranges::any_of(core.tracker().members(), connected);
  }
  // Followers send their proposals here until they learn of the new term, and only this member can
  // pass them on.
  if (core.role() != raft::Role::kLeader) {
    const uint64_t now = executor_.now_ms();
    if (!hand_over.leave_ms && core.leader() != raft::kNoNode) {
      hand_over.leave_ms = now + std::max(kMinLingerMs, heir_patience_ms_ / kPatienceHeartbeats);
    }
    return now <
           hand_over.leave_ms.value_or(hand_over.asked_ms + heir_patience_ms_ + kSuccessorWaitMs);
  }
  // The core gives a transfer up by itself after an election timeout. Before that another member
  // may be asked: the first may be about to end, too.
  if (core.transfer_target() == raft::kNoNode) return false;
  const bool gone = !peers_->active_since(hand_over.heir);
  return ((gone || late) && ask_next_heir(hand_over)) || !gone;
}

void Operations::watch_hand_over(const std::shared_ptr<HandOver>& hand_over) {
  constexpr uint64_t kLookMs = 5;
  hand_over->timer.emplace(executor_, [this, hand_over] {
    if (go_on(*hand_over)) return hand_over->timer->arm(kLookMs);
    hand_over->done();
    // The timer holds the transfer and is part of it: let go from outside of its callback.
    executor_.post([hand_over] { hand_over->timer.reset(); });
  });
  hand_over->timer->arm(kLookMs);
}

void Operations::change_membership(replica::Lane& lane, raftpb::ConfChange change,
                                   std::string token, Done done) {
  executor_.post([this, change = std::move(change), token = std::move(token),
                  done = on(lane.executor(), std::move(done))]() mutable {
    const Result<membership::ParsedChange> parsed = membership::parse_change(change);
    if (!parsed.ok()) return done(parsed.status());
    if (parsed->kind == membership::ParsedChange::Kind::kPromote) {
      return promote(parsed->member.id, std::move(token), std::move(done));
    }
    Status allowed = strict_ ? check_strictly(*parsed) : Status();
    // What all members would refuse alike is not worth a round through the log.
    if (allowed.ok()) allowed = cluster_.validate(change);
    if (!allowed.ok()) return done(allowed);
    replica_->change_membership(std::move(change), std::move(done));
  });
}

Status Operations::check_strictly(const membership::ParsedChange& change) const {
  switch (change.kind) {
    case membership::ParsedChange::Kind::kAdd:
      if (!change.member.is_learner) GATEHOUSE_RETURN_IF_ERROR(cluster_.check_add_voter());
      return check_connected_to_add();
    case membership::ParsedChange::Kind::kRemove:
      GATEHOUSE_RETURN_IF_ERROR(cluster_.check_remove(change.member.id));
      return check_connected_to_remove(change.member.id);
    case membership::ParsedChange::Kind::kPromote:
    case membership::ParsedChange::Kind::kUpdate:
      break;
  }
  return Status();
}

size_t Operations::connected_voters() const {
  const auto members = cluster_.members();
  const uint64_t now = executor_.now_ms();
  size_t count = 0;
  for (const auto& [id, member] : members->by_id) {
    if (member.is_learner) continue;
    const std::optional<uint64_t> since = peers_->active_since(id);
    if (id == cluster_.local_id() || (since && *since + kHealthyMs <= now)) ++count;
  }
  return count;
}

Status Operations::check_connected_to_add() const {
  const size_t voters = cluster_.members()->voters();
  // The new one counts as down. A cluster of one may always grow.
  if (voters == 1 || connected_voters() >= (voters + 1) / 2 + 1) return Status();
  return etcd::errors::kUnhealthy.status();
}

Status Operations::check_connected_to_remove(uint64_t id) const {
  const auto members = cluster_.members();
  const membership::Member* const member = members->find(id);
  // The writer's thread may have removed it since the check before this one.
  if (member == nullptr) return etcd::errors::kMemberNotFound.status();
  if (member->is_learner) return Status();
  // One that is down is no part of what works.
  if (id != cluster_.local_id() && !peers_->active_since(id)) return Status();
  if (connected_voters() >= 2 + (members->voters() - 1) / 2) return Status();
  return etcd::errors::kUnhealthy.status();
}

// Only the leader knows how far a learner has come.
void Operations::promote(uint64_t id, std::string token, Done done) {
  if (replica_->progress().is_leader) return replica_->promote(id, std::move(done));
  peers_->leader().ask(
      {.path = "/members/promote/" + std::to_string(id),
       .method = "POST",
       .authorization = token,
       .answers = {404, 412}},
      replica_->timeout_ms(),
      [this, id, token, done = std::move(done)](const Result<transport::Fetched>& answer) mutable {
        if (answer.status().code() == StatusCode::kAborted) {
          return promote(id, std::move(token), std::move(done));
        }
        if (!answer.ok()) return done(answer.status());
        if (answer->status == 200) return done(Status());
        std::string text = answer->body;
        while (text.ends_with('\n')) text.pop_back();
        // 404 and 412 are told apart there by the errors they stand for, whose texts go along.
        done(answer->status == 404 ? etcd::errors::kMemberNotFound.status()
                                   : Status(StatusCode::kFailedPrecondition,
                                            text.starts_with(etcd::errors::kPrefix)
                                                ? text
                                                : std::string(etcd::errors::kPrefix) + text));
      });
}

void Operations::renew_at_leader(replica::Lane& lane, int64_t id,
                                 std::function<void(Result<int64_t>)> done) {
  etcdserverpb::LeaseKeepAliveRequest request;
  request.set_id(id);
  executor_.post([this, body = request.SerializeAsString(), &to = lane.executor(),
                  done = std::move(done)]() mutable {
    peers_->leader().ask(lease_question("/leases", std::move(body)), replica_->timeout_ms(),
                         [&to, done = std::move(done)](const Result<transport::Fetched>& answer) {
                           Result<int64_t> ttl = renewed(answer);
                           to.post([done, ttl = std::move(ttl)] { done(ttl); });
                         });
  });
}

void Operations::time_to_live_at_leader(replica::Lane& lane, std::string request,
                                        std::function<void(Result<std::string>)> done) {
  std::string body;
  codec::append_bytes_field(body, 1, request);
  executor_.post([this, body = std::move(body), &to = lane.executor(),
                  done = std::move(done)]() mutable {
    peers_->leader().ask(lease_question("/leases/internal", std::move(body)),
                         replica_->timeout_ms(),
                         [&to, done = std::move(done)](const Result<transport::Fetched>& answer) {
                           Result<std::string> fields = time_left(answer);
                           to.post([done, fields = std::move(fields)] { done(fields); });
                         });
  });
}

void Operations::refresh_view() { replica_->wake_writer(); }

void Operations::raise_no_space() {
  // Every refused write asks; one of them is enough.
  if (raising_.exchange(true)) return;
  executor_.post([this] {
    raising_ = false;
    if (replica_ != nullptr) replica_->raise_no_space();
  });
}

}  // namespace gatehouse::member
