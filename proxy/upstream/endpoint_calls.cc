// The part of Endpoint that keeps track of the calls in flight, and moves them away.
#include <algorithm>

#include "proxy/upstream/call.h"
#include "proxy/upstream/endpoint.h"

namespace gatehouse::upstream {

Load Endpoint::load(size_t index) const {
  const bool recovered =
      health_.recovered_ms > since_ms_ && health_.recovered_ms <= executor_.now_ms();
  return {.index = index,
          .calls = calls_,
          .streams = streams_,
          .speed = answer_time_.speed(),
          .weight = place_.weight,
          .priority = place_.priority,
          .since_ms = recovered ? health_.recovered_ms : since_ms_};
}

bool Endpoint::may_bypass(const Call& call) const {
  if (!call.urgent_ || !connection_.has_bypass()) return false;
  return !call.changes_ || abandoned_on_first_.empty() || !abandoned_on_first_.has(call.client());
}

bool Endpoint::must_await_probe(const Call& call) const {
  if (!call.changes_ || abandoned_on_bypass_.empty() || !connected()) return false;
  return abandoned_on_bypass_.has(call.client()) && !may_bypass(call);
}

void Endpoint::on_call_started(Call& call) {
  call.on_bypass_ = may_bypass(call);
  call.slot_ = in_flight_.size();
  call.term_ = term();
  in_flight_.push_back(&call);
  const bool stream = call.kind_.stream;
  ++(stream ? streams_ : calls_);
  if (!stream && all_calls_) all_calls_->fetch_add(1, std::memory_order_relaxed);
  metrics_.on_started();
  if (!stream) watch_for_crowding();
}

bool Endpoint::on_call_ended(Call& call, const rpc::CallResult* result) {
  in_flight_[call.slot_] = in_flight_.back();
  in_flight_[call.slot_]->slot_ = call.slot_;
  in_flight_.pop_back();
  const CallKind kind = call.kind_;
  --(kind.stream ? streams_ : calls_);
  if (!kind.stream && all_calls_) all_calls_->fetch_sub(1, std::memory_order_relaxed);
  AbandonedWrites& abandoned = call.on_bypass_ ? abandoned_on_bypass_ : abandoned_on_first_;
  if (call.changes_ && (result == nullptr || result->executed == rpc::Executed::kMaybe)) {
    abandoned_ms_ = executor_.now_ms();
    abandoned.add(call.client(), executor_.now_us());
  } else if (result != nullptr && result->executed == rpc::Executed::kYes) {
    abandoned.on_answer(call.started_us_);
  }
  if (result == nullptr) {
    metrics_.on_given_up();
    return false;
  }
  const StatusCode code = result->status.code();
  if (kind.stream) {
    metrics_.on_finished(code, /*duration_us=*/0);
    return false;
  }
  const uint64_t now_us = executor_.now_us();
  const uint64_t took_us = call.first_part_us_.value_or(now_us) - call.started_us_;
  metrics_.on_finished(code, took_us);

  const Verdict verdict = verdict_on(*result, took_us);
  // Only reads are timed, because a write depends on the leader whichever member receives it. Quick
  // failures must not attract calls.
  const bool timed = verdict == Verdict::kServes || code == StatusCode::kDeadlineExceeded;
  if (timed && kind.repeat == Repeat::kUntilAnswered) answer_time_.on_answer(took_us, now_us);

  if (verdict == Verdict::kServes) outlier_.on_served();
  if (verdict != Verdict::kFails || !outlier_.on_failed(executor_.now_ms())) return false;
  probe_soon();  // shows whether it answers at all, and has a leader
  return healthy();
}

Endpoint::Backlog Endpoint::backlog() const {
  Backlog backlog;
  const uint64_t now_us = executor_.now_us();
  for (const Call* call : in_flight_) {
    if (!call->addresses_cluster()) continue;
    backlog.movable = backlog.movable || call->movable();
    if (const std::optional<uint64_t> since_us = call->waiting_since_us()) {
      backlog.waiting = true;
      backlog.longest_wait_ms = std::max(backlog.longest_wait_ms, (now_us - *since_us) / 1000);
    }
  }
  return backlog;
}

bool Endpoint::is_last_resort_of(const Call& call) const {
  const size_t attempts = std::min(Upstream::kMaxAttempts, upstream_.endpoints_.size());
  return !call.kind_.stream && !call.first_part_us_ && call.tried_.size() + 1 >= attempts;
}

void Endpoint::move_calls(const Status& why, const std::function<bool(const Call&)>& selected) {
  // Backwards and by index, because the handler of one call may end or start others.
  for (size_t i = in_flight_.size(); i-- > 0;) {
    if (i < in_flight_.size() && selected(*in_flight_[i])) in_flight_[i]->move_away(why);
  }
}

void Endpoint::evacuate() {
  move_calls(not_answered(fault()), [this](const Call& call) {
    if (has_wrong_data()) return call.addresses_cluster();
    return call.movable() && !is_last_resort_of(call);
  });
}

void Endpoint::end_orphaned_calls() {
  const uint64_t resumed_us = read_probe_.resumed_us();
  // Those that the new leader has received get a round to complete.
  if (executor_.now_us() < resumed_us + LagMonitor::kRoundMs * 1000) return;
  move_calls(not_answered("the leader has changed"), [&](const Call& call) {
    // The rest of a response does not depend on the leader.
    if (!call.for_leader_ || !call.movable() || call.first_part_us_) return false;
    if (call.term_ != 0 && call.term_ == term()) return false;  // the member was only busy
    return call.waiting_since_us().value_or(resumed_us) < resumed_us && !is_last_resort_of(call);
  });
}

void Endpoint::end_established_streams() {
  move_calls(not_answered("the proxy has changed to another history"), &Call::is_established);
}

void Endpoint::move_keep_alives() {
  move_calls(unavailable("gatehouse-proxy: the stream moves to another connection"),
             &Call::is_keep_alive);
}

}  // namespace gatehouse::upstream
