#include "proxy/upstream/call.h"

#include <algorithm>
#include <atomic>
#include <functional>
#include <utility>

#include "common/codec/proto_fields.h"
#include "etcd/client/methods.h"
#include "etcd/errors.h"
#include "etcd/fields.h"
#include "etcd/go_client.h"
#include "etcd/history_metadata.h"
#include "etcd/lasting_methods.h"
#include "etcd/usage/forwarded.h"
#include "proxy/quota/shared_brake.h"
#include "proxy/upstream/endpoint.h"

namespace gatehouse::upstream {
namespace {

// etcd's gRPC proxy passes on the members' errors with the code Unknown. These are the ones that
// the proxy's own calls act on.
Status with_members_code(const Status& status) {
  namespace errors = etcd::errors;
  for (const errors::Error& error :
       {errors::kCompacted, errors::kFutureRevision, errors::kNoSpace, errors::kLeaseNotFound,
        errors::kLeaseExists, errors::kNoLeader, errors::kTimedOut, errors::kLeaderFailed,
        errors::kPermissionDenied, errors::kUserEmpty, errors::kInvalidToken,
        errors::kOldAuthRevision}) {
    if (error.matches(status)) return error.status();
  }
  return status;
}

Status deadline_exceeded() { return {StatusCode::kDeadlineExceeded, "context deadline exceeded"}; }

// The memory of all calls of the process that wait for their turn.
std::atomic<size_t> queued_bytes{0};

// Callers that repeat or resume a read or a stream by themselves also pass Repeat::kNever.
bool may_change_data(const etcd::Rpc* rpc, CallKind kind) {
  return kind.repeat == Repeat::kNever && (rpc == nullptr || !rpc->repeatable);
}

bool has_succeeded(std::string_view txn_response) {
  for (codec::ProtoFields field(txn_response); field.next();) {
    if (field.number() == etcd::fields::TxnResponse::kSucceeded) return field.boolean();
  }
  return false;
}

}  // namespace

Call::Held::Held(Call& call)
    : list(call.upstream_.held_),
      entry(list.insert(list.end(), &call)),
      timer(call.upstream_.executor(), [&call] { call.on_hold_timer(); }) {}

Call::Queued::Queued(Call& call, size_t bytes)
    : deadline(call.upstream_.executor(), [&call] { call.refuse(deadline_exceeded()); }),
      memory(bytes) {
  queued_bytes += bytes;
  const uint64_t now_ms = call.upstream_.executor().now_ms();
  if (call.options_.deadline_ms)
    deadline.arm(std::max(*call.options_.deadline_ms, now_ms) - now_ms);
}

Call::Queued::~Queued() { queued_bytes -= memory.bytes(); }

Call::Call(Upstream& upstream, std::string_view path, CallKind kind, rpc::CallOptions options,
           rpc::ClientHandler& handler, Sender* sender)
    : upstream_(upstream),
      path_(path),
      kind_(kind),
      rpc_(etcd::find_rpc(path)),
      for_leader_(rpc_ != nullptr && rpc_->for_leader),
      changes_(kind.part_of_lock || may_change_data(rpc_, kind)),
      options_(std::move(options)),
      handler_(handler),
      sender_(sender) {
  upstream_.retry_budget_.on_call();
  // The proxy's own transfers are the calls that time out on silence.
  urgent_ = for_leader_ || (!kind.stream && options_.max_silence_ms == 0);
  options_.cancels_promptly = rpc_ != nullptr && rpc_->waits;
  const bool exempt = rpc_ == nullptr || rpc_->work == etcd::Work::kExempt || kind.part_of_lock;
  const bool for_client = rpc::find(options_.metadata, usage::kForwardedFor).has_value();
  const auto purpose = rpc::find(options_.metadata, usage::kPurpose);
  for_cache_ = purpose == usage::kForMirror || purpose == usage::kForPermission ||
               purpose == usage::kForGets;
  if (!for_client && !purpose) options_.metadata.emplace_back(usage::kPurpose, usage::kForProxy);
  if (!exempt && for_client) turn_ = Turn::kAwaitsRequest;
  kind_.unlimited = turn_ == Turn::kTaken;
  if (!hold()) dispatch();
}

Call::~Call() {
  if (attempt_) end_attempt(nullptr);
  leave_queue(queue::Ending::kOther);
}

size_t Call::held_bytes() const {
  size_t bytes = kHeldBytes + sent_bytes_ + sent_.size() * sizeof(std::string);
  for (const auto& [name, value] : options_.metadata) bytes += name.size() + value.size();
  return bytes;
}

bool Call::hold() {
  const uint64_t hold_ms = upstream_.hold_ms(options_.wait_for_ready);
  if (hold_ms == 0) return false;
  const uint64_t now_ms = upstream_.executor().now_ms();
  const uint64_t deadline_ms = options_.deadline_ms.value_or(UINT64_MAX);
  if (deadline_ms <= now_ms) return false;
  if (held_) held_->memory.reset();
  client_memory::OptionalHold memory = client_memory::try_hold(held_bytes());
  const bool full = memory == nullptr;
  if (full && upstream_.is_connecting()) return false;
  if (!held_) held_ = std::make_unique<Held>(*this);
  held_->memory = std::move(memory);
  if (full) {
    held_->refusal = unavailable(upstream_.why_unreachable().message() +
                                 "; the calls that wait have filled --response-memory-bytes");
    wake();
    return true;
  }
  if (!hand_back_ms_ && can_hand_back()) {
    hand_back_ms_ = schedule_hand_back(upstream_.is_connecting());
  }
  const uint64_t give_up_ms = hand_back_ms_ && can_hand_back() ? *hand_back_ms_ : UINT64_MAX;
  if (give_up_ms <= now_ms) held_->refusal = upstream_.why_unreachable();
  held_->timer.arm(std::min(hold_ms, std::clamp(give_up_ms, now_ms, deadline_ms) - now_ms));
  return true;
}

bool Call::can_hand_back() const {
  // The steps of a lock that the proxy takes for a client are unary RPCs too, but count as streams.
  if (rpc_ == nullptr || rpc_->kind != etcd::RpcKind::kUnary || (kind_.stream && !rpc_->waits)) {
    return false;
  }
  return options_.wait_for_ready && !sent_.empty() && etcd::is_from_go_client(options_.metadata) &&
         (rpc_->client_retries || executed_before_ == rpc::Executed::kNo);
}

uint64_t Call::schedule_hand_back(bool connecting) {
  size_t fingerprint = 0;
  for (const std::string_view part : {client(), path_, std::string_view(sent_.front())}) {
    fingerprint = fingerprint * 31 + std::hash<std::string_view>()(part);
  }
  return upstream_.hand_backs_.due_ms({fingerprint, options_.deadline_ms, connecting},
                                      upstream_.executor().now_ms());
}

void Call::report(rpc::CallResult result) {
  // A read is repeated whatever the text, so it keeps the one that names the cause.
  if (result.status.code() == StatusCode::kUnavailable && result.executed == rpc::Executed::kNo &&
      can_hand_back() && !rpc_->client_retries) {
    // A call that may not wait is handed back only while it is new, and then learns the cause.
    const bool handed_back =
        hand_back_ms_ || (!upstream_.usable() && schedule_hand_back(/*connecting=*/false) <=
                                                     upstream_.executor().now_ms());
    if (handed_back) result.status = etcd::kNoConnection.status();
  }
  handler_.on_finish(result);
}

void Call::on_hold_timer() {
  if (!held_->refusal.ok()) {
    rpc::CallResult result{held_->refusal, {}, executed_before_};
    held_.reset();
    return report(std::move(result));  // may destroy this
  }
  if (hold()) return;
  tried_.clear();
  progress_us_ = upstream_.executor().now_us();
  dispatch();
  if (attempt_ && !half_closed_ && can_send()) handler_.on_can_send();  // may destroy this
}

void Call::dispatch() {
  held_.reset();
  if (turn_ == Turn::kAwaitsRequest || (turn_ == Turn::kNeeded && !enter_queue())) return;
  const Result<Endpoint*> first = pick_first();
  if (!first.ok()) return refuse(first.status());
  if ((*first)->must_await_probe(*this)) return await_probe(**first);
  start_attempt(**first);
  if (sent_bytes_ > kMaxReplayBytes) answered();
}

Result<Endpoint*> Call::pick_first() {
  Result<Endpoint*> first = upstream_.pick_first(kind_, for_leader_);
  if (first.ok() || first.status().code() != StatusCode::kResourceExhausted) return first;
  kind_.unlimited = light();
  if (kind_.unlimited) return upstream_.pick_first(kind_, for_leader_);
  upstream_.metrics_.requests_refused.add();
  return first;
}

void Call::await_probe(Endpoint& endpoint) {
  const uint64_t now_ms = upstream_.executor().now_ms();
  const uint64_t deadline_ms = options_.deadline_ms.value_or(UINT64_MAX);
  if (deadline_ms <= now_ms) return refuse(deadline_exceeded());
  endpoint.probe_soon();
  // The end of the probe wakes the call earlier.
  held_ = std::make_unique<Held>(*this);
  held_->timer.arm(std::min(deadline_ms - now_ms, LagMonitor::kRoundMs));
}

std::string_view Call::client() const {
  return rpc::find(options_.metadata, usage::kForwardedFor).value_or("");
}

void Call::refuse(Status why) {
  leave_queue(queue::Ending::kOther);
  turn_ = Turn::kTaken;
  held_ = std::make_unique<Held>(*this);
  held_->refusal = std::move(why);
  wake();
  queued_.reset();
}

queue::Demand Call::demand() const {
  return queue::demand_of(*rpc_, sent_.empty() ? std::string_view() : sent_.front(),
                          upstream_.options_.namespace_bytes);
}

bool Call::enter_queue() {
  const queue::Demand asked = demand();
  if (upstream_.queue_.enter(*this, asked, client(), options_.deadline_ms)) {
    return take_turn(asked.stored);
  }
  // The heavy clients must leave half of the memory to the others.
  const size_t bytes = held_bytes();
  const bool heavy = queue::FairQueue::is_in_long_line(*this) || bytes > client_memory::kSmallBytes;
  if ((!heavy || queued_bytes + bytes <= client_memory::max_bytes() / 2) &&
      client_memory::has_room_for_requests()) {
    queued_ = std::make_unique<Queued>(*this, bytes);
    for (const auto& endpoint : upstream_.endpoints_) endpoint->on_crowded();
  } else {
    refuse(client_memory::refusal());
  }
  return false;
}

void Call::on_turn() {
  queued_.reset();
  // If an outage has begun meanwhile, the call takes another turn after it.
  if (hold()) return leave_queue(queue::Ending::kOther);
  if (take_turn(demand().stored)) dispatch();
}

bool Call::take_turn(const queue::Stored& stored) {
  turn_ = Turn::kTaken;
  urgent_ = !bulk();
  if (stored.bytes == 0 || upstream_.options_.brake == nullptr) return true;
  if (!upstream_.offer_to_brake(stored, client(), options_.metadata)) {
    refuse(etcd::errors::kNoSpace.status());
    return false;
  }
  stored_bytes_ = stored.bytes;
  return true;
}

void Call::leave_queue(queue::Ending ending) {
  // A call that has ended may outlive its upstream.
  if (!entered()) return;
  upstream_.queue_.end(*this, ending, response_bytes_);
  if (stored_bytes_ != 0)
    upstream_.options_.brake->on_ended(std::exchange(stored_bytes_, 0), stored_);
}

void Call::start_attempt(Endpoint& endpoint) {
  if (sender_ != nullptr)
    options_.deadline_ms = std::exchange(sender_, nullptr)->before_first_attempt();
  endpoint_ = &endpoint;
  endpoint_->on_call_started(*this);
  if (for_cache_) upstream_.metrics_.cache_calls.add();
  if (!kind_.stream || unanswered_ > 0) upstream_.lag_monitor_.schedule_round();
  started_us_ = upstream_.executor().now_us();
  // The member may have been restarted on other data, and the call would arrive before the probe.
  const ReportedHistory& reported = endpoint.history();
  const HistoryChoice& choice = upstream_.list_.choice();
  const uint64_t expected = reported.current() ? choice.id() : choice.expected_id();
  rpc::CallTarget& target =
      endpoint.connection().target({.lasting = kind_.stream, .urgent = on_bypass_});
  if (expected == 0 || (reported.current() && reported.id() == expected)) {
    attempt_ = target.start(path_, options_, *this);
  } else {
    rpc::CallOptions checked = options_;
    checked.metadata.emplace_back(etcd::kExpectHistoryKey, etcd::history_id_text(expected));
    attempt_ = target.start(path_, checked, *this);
  }
  for (const std::string& message : sent_) attempt_->send(message);
  if (half_closed_) attempt_->half_close();
}

void Call::end_attempt(const rpc::CallResult* result) {
  attempt_.reset();
  leave_queue(ending_of(result, /*complete=*/responding_ && !kind_.stream));
  if (result != nullptr && result->executed != rpc::Executed::kNo &&
      kind_.repeat != Repeat::kNever) {
    executed_before_ = rpc::Executed::kMaybe;
  }
  const bool outlier = endpoint_->on_call_ended(*this, result);
  if (outlier) upstream_.on_outlier(*endpoint_, result->status);
  upstream_.on_attempt_ended();
}

std::optional<uint64_t> Call::waiting_since_us() const {
  if (!kind_.stream) return first_part_us_ ? progress_us_ : started_us_;
  return unanswered_ > 0 ? std::optional(progress_us_) : std::nullopt;
}

bool Call::addresses_cluster() const {
  if (path_.starts_with("/etcdserverpb.Maintenance/")) return false;
  return !responding_ || (kind_.stream && !path_.ends_with("/RangeStream"));
}

void Call::move_away(const Status& why) {
  const RetryDecision decision = decide_retry({why, {}, rpc::Executed::kMaybe}, retry_facts());
  end_attempt(&decision.result);
  if (decision.may_hold && hold()) return;
  // Outside the retry budget, which protects a failing cluster: another member is known to serve.
  if (decision.retry == Retry::kNone || !repeat()) handler_.on_finish(decision.result);
}

bool Call::needs_connection() const {
  // The services resume lasting streams themselves.
  if (etcd::is_lasting_method(path_)) return changes_;
  if (changes_ || (responding_ && !addresses_cluster())) return true;
  const rpc::CallResult lost{unavailable(""), {}, rpc::Executed::kMaybe};
  return options_.wait_for_ready && decide_retry(lost, retry_facts()).retry == Retry::kNone;
}

void Call::send(std::string_view message) {
  if (is_keep_alive() && unanswered_++ == 0) {
    progress_us_ = upstream_.executor().now_us();
    upstream_.lag_monitor_.schedule_round();
  }
  if (repeatable_) {
    sent_bytes_ += message.size();
    if (sent_bytes_ <= kMaxReplayBytes || !attempt_) {
      sent_.emplace_back(message);
    } else {
      answered();
    }
  }
  // The stream is about to be moved, and the former cluster must get nothing more.
  if (responding_ && upstream_.is_changing_history() && is_established()) return;
  if (attempt_) return attempt_->send(message);
  if (held_ && held_->refusal.ok() && !hold()) wake();
  on_request_known();
}

void Call::half_close() {
  half_closed_ = true;
  attempt_ ? attempt_->half_close() : on_request_known();
}

void Call::on_request_known() {
  if (turn_ != Turn::kAwaitsRequest) return;
  turn_ = Turn::kNeeded;
  if (!held_) dispatch();
}

void Call::on_response_bytes(size_t bytes, bool more) {
  response_bytes_ += bytes;
  if (for_cache_) upstream_.metrics_.cache_bytes.add(bytes);
  if (!more || !entered()) return;
  upstream_.queue_.on_progress(*this);
  pause_began_us_ = upstream_.executor().now_us();
}

void Call::want_message() {
  if (pause_began_us_ != 0) {
    paused_us_ += upstream_.executor().now_us() - std::exchange(pause_began_us_, 0);
    if (paused_us_ > kMaxPauseUs) leave_queue(queue::Ending::kOther);
  }
  if (std::exchange(paused_, false)) progress_us_ = upstream_.executor().now_us();
  if (attempt_) attempt_->want_message();
}

void Call::answered() {
  repeatable_ = false;
  sent_.clear();
}

// With TLS, etcd sends headers even before it refuses a token, so its headers are no answer yet.
void Call::on_initial_metadata(const rpc::Metadata& metadata) {
  if (!std::exchange(headers_passed_, true)) handler_.on_initial_metadata(metadata);
}

void Call::on_message(std::string_view message) {
  if (kind_.stream && repeatable_ && retry_watch(message)) return;
  // Members check the token of every call and keep-alive, but not when they send an event.
  if (!kind_.stream || is_keep_alive()) {
    upstream_.refresh_token(options_.metadata, *endpoint_);
  }
  stored_ = stored_bytes_ != 0 && (path_ != client::kTxn.path || has_succeeded(message));
  answered();
  if (!upstream_.list_.choice().served() &&
      (changes_ || rpc::find(options_.metadata, usage::kForwardedFor))) {
    upstream_.change_list([](EndpointList& list) { list.on_served(); });
  }
  on_response_bytes(message.size(), /*more=*/kind_.stream);
  endpoint_->on_response();
  responding_ = true;
  if (unanswered_ > 0 && --unanswered_ > 0) progress_us_ = upstream_.executor().now_us();
  handler_.on_message(message);
}

// A read stays movable until the last part, so it is ended if its member hangs halfway.
void Call::on_part(std::string_view bytes, size_t remaining) {
  on_response_bytes(bytes.size(), /*more=*/true);
  if (kind_.stream) return handler_.on_part(bytes, remaining);
  progress_us_ = upstream_.executor().now_us();
  if (!first_part_us_) first_part_us_ = progress_us_;
  paused_ = true;
  if (remaining == 0) {
    upstream_.refresh_token(options_.metadata, *endpoint_);
    endpoint_->on_response();
    responding_ = true;
  }
  handler_.on_part(bytes, remaining);
}

void Call::on_finish(const rpc::CallResult& result) {
  rpc::CallResult kept = result;  // it may belong to the attempt
  if (kept.status.code() == StatusCode::kUnknown &&
      !rpc::find(options_.metadata, usage::kForwardedFor)) {
    kept.status = with_members_code(kept.status);
  }
  // Behind a load balancer, the end of a stream is all that shows that a member has restarted.
  if (kind_.stream && kind_.max_connection != kAnyConnection &&
      !etcd::errors::kNoLeader.matches(kept.status)) {
    endpoint_->drop_number();
    endpoint_->probe_soon();
  }
  end_attempt(&kept);
  if (kept.status.ok()) return handler_.on_finish(kept);
  RetryDecision decision = decide_retry(std::move(kept), retry_facts());
  if ((decision.may_hold && hold()) || retry(decision.retry)) return;
  fail(std::move(decision.result));
}

RetryFacts Call::retry_facts() const {
  const auto may_vote = [this](const auto& other) {
    return other.get() != endpoint_ && !other->spare() && other->rank() != Rank::kLearner;
  };
  return {
      .replayable = repeatable_,
      .headers_passed = headers_passed_,
      .idempotent = kind_.repeat != Repeat::kNever,
      .attempts_left = tried_.size() + 1 < Upstream::kMaxAttempts,
      .other_may_vote = std::ranges::any_of(upstream_.endpoints_, may_vote),
      .simple_etcd_token = endpoint_->history().id() == 0 &&
                           !TokenRefresher::simple_token(options_.metadata).empty(),
      .endpoint_was_absent =
          endpoint_->leaving() || (options_.wait_for_ready && !endpoint_->reachable()),
  };
}

bool Call::retry(Retry way) {
  switch (way) {
    case Retry::kNone:
      return false;
    case Retry::kAtUsableMember:
      return repeat(/*usable_only=*/true);
    case Retry::kElsewhere:
      return repeat();
    case Retry::kWithinBudget:
      return spend_retry() && repeat();
    case Retry::kAnywhere:
      break;
  }
  upstream_.metrics_.retries.add();
  if (repeat()) return true;
  Endpoint* const again = upstream_.pick(kind_, for_leader_, {});
  if (again != nullptr) start_attempt(*again);
  return again != nullptr;
}

bool Call::retry_watch(std::string_view response) {
  if (path_ != client::kWatch.path || !should_retry_watch(response, retry_facts())) return false;
  tried_.push_back(endpoint_);
  Endpoint* const next = upstream_.pick(kind_, for_leader_, tried_);
  if (next == nullptr || !next->usable()) return false;
  end_attempt(nullptr);
  start_attempt(*next);
  return true;
}

void Call::fail(rpc::CallResult result) {
  if (result.executed == rpc::Executed::kNo) {
    if (endpoint_->rank() == Rank::kBroken) {
      result.status = Status(result.status.code(), endpoint_->with_advice(result.status.message()));
    }
    // The services resume a stream only if it has reached a member, on any of its attempts.
    result.executed = executed_before_;
  }
  report(std::move(result));
}

bool Call::repeat(bool usable_only) {
  tried_.push_back(endpoint_);
  Endpoint* const next = upstream_.pick(kind_, for_leader_, tried_);
  if (next == nullptr || (usable_only && !next->usable())) return false;
  start_attempt(*next);
  return true;
}

bool Call::spend_retry() {
  if (!upstream_.retry_budget_.spend()) {
    upstream_.metrics_.retries_refused.add();
    return false;
  }
  upstream_.metrics_.retries.add();
  return true;
}

}  // namespace gatehouse::upstream
