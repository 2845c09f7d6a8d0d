#include "member/replica/lane.h"

#include <algorithm>
#include <utility>

#include "common/base/limit.h"
#include "common/base/utf8.h"
#include "etcd/errors.h"

namespace gatehouse::replica {

namespace {

constexpr uint64_t kInterruptPollMs = 50;

Status too_many_requests() {
  count_reached(Limit::kWaiting);
  // Without a code, as etcd's own answer has none; clients know it by its text.
  return etcd::errors::kTooManyRequests.status();
}

Status too_large() {
  count_reached(Limit::kRequestBytes);
  return etcd::errors::kRequestTooLarge.status();
}

// What an operator needs to log in, diagnose the member and save a snapshot.
bool stores_nothing(const apply::Request& request) {
  return request.kind == apply::Kind::kAuthenticate || request.kind == apply::Kind::kAuthStatus ||
         (request.kind == apply::Kind::kAlarm && request.body.empty());
}

// Requests that relieve an overloaded member are still accepted when others are refused.
uint64_t max_backlog(apply::Kind kind) {
  const bool relieves = kind == apply::Kind::kLeaseRevoke || kind == apply::Kind::kCompaction ||
                        kind == apply::Kind::kAlarm;
  return relieves ? 2 * kMaxApplyBacklog : kMaxApplyBacklog;
}

}  // namespace

Lane::Lane(env::Executor& executor, const Options& options, RequestIds& ids,
           const Progress& progress, HandOver hand_over)
    : executor_(executor),
      options_(options),
      ids_(ids),
      progress_(progress),
      hand_over_(std::move(hand_over)),
      timer_(executor, [this] { on_timer(); }),
      refuse_timer_(executor, [this] { settle(std::exchange(refused_, {}), false); }) {
  batch_.lane = options_.index;
  if (options_.metrics == nullptr) return;
  durations_ = options_.metrics->request_durations();
  failed_reads_ = options_.metrics->failed_read_indexes;
  slow_reads_ = options_.metrics->slow_read_indexes;
}

Lane::~Lane() = default;

uint64_t Lane::propose(apply::Request request, Done done, std::optional<uint64_t> deadline_ms) {
  request.id = ids_.next(options_.index);
  const uint64_t id = request.id;
  if (batch_.proposals.empty()) turn_us_ = executor_.now_us();
  proposals_.emplace(id, Proposal{request.kind, turn_us_, std::move(done)});
  if (!stopped_.ok()) {
    refuse_later(id, stopped_);
    return id;
  }
  if (progress_.files_deleted.load(std::memory_order_relaxed) && !stores_nothing(request)) {
    refuse_later(id, progress_.files_deleted_error());
    return id;
  }
  if (progress_.damage.stuck.load(std::memory_order_relaxed) && !stores_nothing(request)) {
    refuse_later(id, progress_.damage.error());
    return id;
  }
  if (progress_.stopped()) {
    refuse_later(id, progress_.stopped_error());
    return id;
  }
  const uint64_t applied = progress_.applied.load(std::memory_order_relaxed);
  if (progress_.committed.load(std::memory_order_relaxed) > applied + max_backlog(request.kind)) {
    refuse_later(id, too_many_requests());
    return id;
  }
  // A certificate or a JWT can carry such a name. etcd 3.7 exits if it cannot decode an entry.
  if (!is_utf8(request.username)) {
    refuse_later(id, etcd::errors::kPermissionDenied.status());
    return id;
  }
  raft::Payload payload = apply::make_payload(request);
  if (payload.size() > options_.max_request_bytes) {
    refuse_later(id, too_large());
    return id;
  }
  batch_.writes.push_back(
      {options_.index, id, payload.size(), allowed_ms(request.kind, deadline_ms)});
  batch_.proposals.push_back(std::move(payload));
  batch_.last_id = id;
  last_proposed_ = id;
  executor_.at_turn_end(*this);
  return id;
}

uint64_t Lane::allowed_ms(apply::Kind kind, std::optional<uint64_t> deadline_ms) const {
  if (kind != apply::Kind::kPut && kind != apply::Kind::kDeleteRange && kind != apply::Kind::kTxn) {
    return WriteBacklog::kNeverRefused;
  }
  if (!deadline_ms) return options_.timeout_ms;
  return std::min(options_.timeout_ms, *deadline_ms - std::min(*deadline_ms, executor_.now_ms()));
}

void Lane::cancel(uint64_t id) { proposals_.erase(id); }

bool Lane::readable_now() const {
  if (!stopped_.ok() || !progress_.leads_alone.load(std::memory_order_acquire)) return false;
  return progress_.caught_up();
}

uint64_t Lane::read_index(ReadDone done) {
  if (progress_.stopped()) {
    done = interruptible([why = progress_.stopped_error()] { return std::optional(why); },
                         std::move(done));
  }
  const uint64_t id = next_read_++;
  reads_.push_back({id, next_ticket_, executor_.now_ms() + options_.timeout_ms, std::move(done)});
  batch_.read_ticket = next_ticket_;
  executor_.at_turn_end(*this);
  return id;
}

void Lane::cancel_read(uint64_t read) {
  const auto found = std::lower_bound(reads_.begin(), reads_.end(), read,
                                      [](const Read& each, uint64_t id) { return each.id < id; });
  if (found != reads_.end() && found->id == read) found->done = nullptr;
}

void Lane::probe(ReadDone done) {
  const auto health = [this] { return progress_.health(executor_.now_ms()); };
  read_index(interruptible(
      [health] {
        const Status disk = health();
        return disk.ok() ? std::nullopt : std::optional(disk);
      },
      [health, done = std::move(done)](const Status& read) mutable {
        done(read.ok() ? health() : read);
      }));
}

Lane::ReadDone Lane::interruptible(Interrupt check, ReadDone done) {
  auto wait = std::make_shared<Wait>(Wait{std::move(check), std::move(done)});
  waits_.push_back(wait);
  if (!poll_timer_.armed()) poll_timer_.arm(kInterruptPollMs);
  return [wait](const Status& status) {
    if (wait->done) std::exchange(wait->done, nullptr)(status);
  };
}

void Lane::poll_waits() {
  for (const std::weak_ptr<Wait>& each : std::exchange(waits_, {})) {
    const std::shared_ptr<Wait> wait = each.lock();
    if (wait == nullptr || !wait->done) continue;
    if (const std::optional<Status> status = wait->check()) {
      std::exchange(wait->done, nullptr)(*status);
    } else {
      waits_.push_back(each);
    }
  }
  if (!waits_.empty()) poll_timer_.arm(kInterruptPollMs);
}

void Lane::on_turn_end() {
  waiting_.store(proposals_.size(), std::memory_order_relaxed);
  if (batch_.read_ticket != 0) ++next_ticket_;
  if (!batch_.proposals.empty()) {
    deadlines_.push_back({executor_.now_ms() + options_.timeout_ms, last_proposed_});
  }
  if (!stopped_.ok()) {
    timer_.arm(0);
    return;
  }
  arm_timer();
  LaneBatch batch;
  batch.lane = options_.index;
  std::swap(batch, batch_);
  hand_over_(std::move(batch));
}

void Lane::on_answers(std::vector<Answer> answers) { settle(std::move(answers), true); }

void Lane::on_refused(const std::vector<uint64_t>& ids) {
  for (const uint64_t id : ids) refuse_later(id, too_many_requests());
}

void Lane::settle(std::vector<Answer> answers, bool applied) {
  const uint64_t now_us = executor_.now_us();
  for (Answer& answer : answers) {
    const auto found = proposals_.find(answer.id);
    if (found == proposals_.end()) continue;  // timed out, cancelled, or of an earlier start
    Proposal& proposal = found->second;
    if (answer.outcome.deferred) {
      proposal.deferred = true;
      continue;
    }
    durations_.observe(proposal.kind, applied,
                       std::chrono::microseconds(now_us - proposal.since_us));
    Done done = std::move(found->second.done);
    proposals_.erase(found);
    done(std::move(answer.outcome));
  }
  waiting_.store(proposals_.size(), std::memory_order_relaxed);
}

void Lane::on_read(uint64_t up_to_ticket) {
  while (!reads_.empty() && reads_.front().ticket <= up_to_ticket) {
    ReadDone done = std::move(reads_.front().done);
    reads_.pop_front();
    if (done) done(Status());
  }
}

void Lane::refuse_later(uint64_t id, Status why) {
  failed_.fetch_add(1, std::memory_order_relaxed);
  refused_.push_back({id, apply::Outcome(std::move(why))});
  refuse_timer_.arm(0);
}

void Lane::on_lost(uint64_t up_to_id) {
  fail_proposals(up_to_id, etcd::errors::kLeaderFailed.status());
}

// etcd tells a client whether it was likely the loss of the leader.
Status Lane::timed_out(uint64_t since_ms) const {
  const uint64_t lost = progress_.leader_lost_ms.load(std::memory_order_relaxed);
  if (lost != 0 && lost + 2 * options_.election_timeout_ms >= since_ms) {
    return etcd::errors::kLeaderFailed.status();
  }
  return etcd::errors::kTimedOut.status();
}

void Lane::on_timer() {
  const uint64_t now = executor_.now_ms();
  const bool stopped = !stopped_.ok();
  end_late(now, stopped);
  while (!reads_.empty() && (stopped || reads_.front().deadline_ms <= now)) {
    ReadDone done = std::move(reads_.front().done);
    const uint64_t since = reads_.front().deadline_ms - options_.timeout_ms;
    reads_.pop_front();
    if (!stopped) {
      failed_reads_.add();
      slow_reads_.add();
    }
    if (done) done(stopped ? stopped_ : timed_out(since));
  }
  arm_timer();
}

void Lane::end_late(uint64_t now, bool all) {
  uint64_t last = 0;
  uint64_t since = 0;
  while (!deadlines_.empty() && (all || deadlines_.front().ms <= now)) {
    last = deadlines_.front().last_id;
    since = deadlines_.front().ms - options_.timeout_ms;
    deadlines_.pop_front();
  }
  if (all) last = last_proposed_;  // deferred ones outlive their deadlines
  if (last != 0) fail_proposals(last, all ? stopped_ : timed_out(since));
}

void Lane::fail_proposals(uint64_t last_id, const Status& why) {
  // Rare, hence a look at all that waits; ids of a lane rise.
  std::vector<Answer> late;
  for (const auto& [id, proposal] : proposals_) {
    if (proposal.deferred && stopped_.ok()) continue;
    if (id <= last_id) late.push_back({id, apply::Outcome(why)});
  }
  failed_.fetch_add(late.size(), std::memory_order_relaxed);
  std::sort(late.begin(), late.end(), [](const Answer& a, const Answer& b) { return a.id < b.id; });
  settle(std::move(late), false);
}

void Lane::arm_timer() {
  if (timer_.armed()) return;
  if (proposals_.empty()) deadlines_.clear();
  uint64_t due = UINT64_MAX;
  if (!deadlines_.empty()) due = deadlines_.front().ms;
  if (!reads_.empty()) due = std::min(due, reads_.front().deadline_ms);
  if (due == UINT64_MAX) return;
  const uint64_t now = executor_.now_ms();
  timer_.arm(due > now ? due - now : 0);
}

void Lane::stop(const Status& why) {
  if (!stopped_.ok()) return;
  stopped_ = why;
  timer_.arm(0);
}

}  // namespace gatehouse::replica
