#include "proxy/upstream/endpoint.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "etcd/errors.h"
#include "etcd/usage/forwarded.h"
#include "proxy/upstream/account.h"
#include "proxy/upstream/call.h"

namespace gatehouse::upstream {

namespace {
// After a probe has had its time: what has come meanwhile and was not read yet is read by then.
// This process may have stood still, not the member.
constexpr uint64_t kReadMs = 20;

// How long the other loops wait for a shared probe that is due.
uint64_t slack_ms(uint64_t interval_ms) { return std::min(LagMonitor::kRoundMs, interval_ms / 2); }

rpc::SubchannelOptions with_verification(rpc::SubchannelOptions options) {
  options.verify_connections = true;
  return options;
}

}  // namespace

Endpoint::Endpoint(Upstream& upstream, std::string address)
    : upstream_(upstream),
      executor_(upstream.executor()),
      address_(std::move(address)),
      options_(upstream.options()),
      place_(options_.places.of(address_)),
      call_limit_(options_.call_limits != nullptr ? &options_.call_limits->of(address_) : nullptr),
      logger_(upstream.logger()),
      metrics_(upstream.metrics_, address_),
      tells_health_(options_.tell_health),
      dialer_(upstream.dialer_for_(address_),
              options_.fallback_dialer_for ? options_.fallback_dialer_for(address_) : nullptr),
      connection_(executor_, dialer_, upstream.entropy(), address_,
                  with_verification(options_.connection_for(address_)), this),
      read_probe_(executor_, connection_.target({.urgent = true}), options_.account,
                  [this] { publish_probe(); }),
      probe_timer_(executor_, [this] { probe(); }),
      silence_timer_(executor_, [this] { leave_if_silent(); }),
      ejection_timer_(executor_,
                      [this] {
                        install(Health::kGood);
                        LOG_INFO_LIMITED(logger_, "routing requests to the member again",
                                         {"endpoint", address_});
                      }),
      recovery_timer_(executor_, [this] { since_ms_ = executor_.now_ms(); }) {
  if (tells_health_) metrics_.set_healthy(false);  // until it is connected
  connection_.connect_now();
  probe_timer_.arm(0);
}

// A series that stayed would say for ever that a member is missing.
void Endpoint::leave() {
  if (std::exchange(tells_health_, false)) metrics_.forget_health();
}

Endpoint::Rank Endpoint::rank() const {
  if (foreign_) return Rank::kForeign;
  if (corrupt_) return Rank::kCorrupt;
  if (learner_) return Rank::kLearner;
  switch (connection_.state()) {
    case rpc::ChannelState::kReady:
      // It may have been restarted with other data, so even a member without a leader is safer.
      if (!admitted_) return Rank::kConnecting;
      if (health_ == Health::kSilent) return Rank::kSilent;
      if (impaired()) return Rank::kImpaired;
      if (health_ == Health::kEjected) return Rank::kEjected;
      if (recovery_timer_.armed()) return Rank::kRecovering;
      return known_ ? Rank::kServing : Rank::kUnknown;
    case rpc::ChannelState::kIdle:
    case rpc::ChannelState::kConnecting:
      return Rank::kConnecting;
    case rpc::ChannelState::kTransientFailure:
      break;
  }
  return Rank::kBroken;
}

void Endpoint::redial_if_reachable() {
  if (rank() != Rank::kBroken || options_.shared_probes == nullptr) return;
  const auto probe = options_.shared_probes->find_sent_after(address_, failed_ms_);
  if (!probe || upstream_.history_.excludes(probe->history)) return;
  failed_ms_ = executor_.now_ms();
  connection_.drain();  // clears the failure, because of which calls would not wait
  connection_.connect_now();
}

void Endpoint::tell(debug::Part& part) const {
  if (!part.item()) return;
  part.add("endpoint", address_)
      .add("connection", rpc::channel_state_name(connection_.state()))
      .add("healthy", healthy())
      .add("ejected", health_ == Health::kEjected)
      .add("leads", leads())
      .add("learner", learner_)
      .add("priority", place_.priority)
      .add("calls", calls_)
      .add("streams", streams_)
      .add("waiting", connection_.calls_waiting())
      .add("connections", connection_.connections())
      .add("answers_in_us", static_cast<uint64_t>(answer_time_.mean_us()))
      .add("failures_in_a_row", outlier_.failures_in_a_row());
  if (impaired() || has_wrong_data()) part.add("fault", fault());
  if (!connection_.last_error().ok()) part.add("last_error", connection_.last_error().message());
}

void Endpoint::on_subchannel_state(rpc::Subchannel&, rpc::ChannelState state, const Status& why) {
  if (state == rpc::ChannelState::kTransientFailure) {
    on_connection_failed(why);
  } else if (tells_health_ && was_ready_ && !redialing_ &&
             state == rpc::ChannelState::kConnecting) {
    LOG_WARN_LIMITED(logger_, "lost the connection to a member", {"endpoint", address_},
                     {"last_error", connection_.last_error().message()});
  }
  if (state == rpc::ChannelState::kTransientFailure && std::exchange(awaits_first_probe_, false)) {
    upstream_.history_timer_.arm(0);
  }
  const bool ready = state == rpc::ChannelState::kReady;
  if (std::exchange(was_ready_, ready) == ready) return;
  // Probes need a connection, so none of them reports a member that has crashed.
  if (tells_health_) metrics_.set_healthy(connected() && healthy());
  if (ready) {
    // Probably another process: it is judged afresh. One that was impaired counts as recovering,
    // because it has yet to catch up.
    set_impairment(false, false);
    applied_index_ = 0;
    revision_ = 0;
    since_ms_ = executor_.now_ms();
  } else {
    admitted_ = false;
    number_ = kAnyConnection;
    known_ = false;
    own_probe_.reset();
    status_.reset();
    read_probe_.reset();
    if (redialing_) return;  // the last report counts until the new connection replaces it or fails
    history_.on_disconnected();
    upstream_.on_member_lost();
  }
}

void Endpoint::renumber() {
  if (connected()) number_ = upstream_.next_connection();
}

void Endpoint::on_call_started(Call& call) {
  call.slot_ = in_flight_.size();
  call.term_ = term();
  in_flight_.push_back(&call);
  const bool stream = call.kind_.stream;
  ++(stream ? streams_ : calls_);
  if (!stream && call_limit_ != nullptr) call_limit_->on_started();
  metrics_.on_started();
}

bool Endpoint::on_call_ended(Call& call, const rpc::CallResult* result) {
  in_flight_[call.slot_] = in_flight_.back();
  in_flight_[call.slot_]->slot_ = call.slot_;
  in_flight_.pop_back();
  const CallKind kind = call.kind_;
  --(kind.stream ? streams_ : calls_);
  if (!kind.stream && call_limit_ != nullptr) call_limit_->on_ended();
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
  // Reads only: how long a write takes is up to the leader and its disk, whoever is asked. A member
  // that fails may do so quickly, which must not draw calls; a deadline was waited for.
  const bool timed = verdict == Verdict::kServes || code == StatusCode::kDeadlineExceeded;
  if (timed && kind.repeat == Repeat::kUntilAnswered) answer_time_.on_answer(took_us, now_us);

  if (verdict == Verdict::kServes) outlier_.on_served();
  if (verdict != Verdict::kFails || !outlier_.on_failed(executor_.now_ms())) return false;
  // A probe, unless one is under way, finds out whether it answers at all and has a leader.
  probe_soon();
  return healthy();
}

Endpoint::Backlog Endpoint::backlog() const {
  Backlog backlog;
  const uint64_t now_us = executor_.now_us();
  for (const Call* call : in_flight_) {
    if (!call->movable()) continue;
    backlog.movable = true;
    if (const std::optional<uint64_t> since_us = call->waiting_since_us()) {
      backlog.waiting = true;
      backlog.longest_wait_ms = std::max(backlog.longest_wait_ms, (now_us - *since_us) / 1000);
    }
  }
  return backlog;
}

void Endpoint::note_progress(uint64_t& highest, uint64_t seen) {
  if (seen <= highest) return;
  highest = seen;
  on_applied();
}

void Endpoint::on_applied() { progress_expires_ms_ = executor_.now_ms() + LagMonitor::kLagMs; }

bool Endpoint::making_progress() const {
  const uint64_t now = executor_.now_ms();
  if (now < progress_expires_ms_) return true;
  if (!connected() || probe_ended_ms_ >= progress_expires_ms_) return false;
  // A busy member's Status waits behind its other responses.
  const bool probing = !probe_timer_.armed();
  return !probing || now < std::max(probed_ms_, received_ms_) + LagMonitor::kLagMs;
}

bool Endpoint::in_same_term(const Call& call) const {
  return call.term_ != 0 && call.term_ == term();
}

bool Endpoint::should_stay(const Call& call) const {
  if (!(call.is_write() || call.waits_for_lock()) || has_wrong_data()) return false;
  if (call.first_part_us_) {
    const uint64_t waited_ms = (executor_.now_us() - call.progress_us_) / 1000;
    if (call.paused_ || waited_ms < LagMonitor::kLagMs) return true;
  }
  // A leader that has stepped down because of its disk may have dropped the proposal.
  return making_progress() && (!stalled_ || in_same_term(call));
}

void Endpoint::evacuate() {
  const Status why =
      unavailable("gatehouse-proxy: member " + address_ + " has not answered: " + fault());
  // Backwards and by index, because the handler of one call may end or start others.
  for (size_t i = in_flight_.size(); i-- > 0;) {
    if (i >= in_flight_.size()) continue;
    Call& call = *in_flight_[i];
    if (call.movable() && !should_stay(call)) call.move_away(why);
  }
}

void Endpoint::end_orphaned_calls() {
  const uint64_t resumed_us = read_probe_.resumed_us();
  // Those that the new leader has received get a round to complete.
  if (executor_.now_us() < resumed_us + LagMonitor::kRoundMs * 1000) return;
  for (size_t i = in_flight_.size(); i-- > 0;) {
    if (i >= in_flight_.size()) continue;
    Call& call = *in_flight_[i];
    if (call.first_part_us_) continue;  // the rest of its response does not depend on the leader
    if (in_same_term(call)) continue;   // the member was only busy
    const bool forwarded = call.for_leader_ || call.kind_.stream;
    if (forwarded && call.movable() && call.waiting_since_us().value_or(resumed_us) < resumed_us) {
      call.move_away(etcd::errors::kLeaderFailed.status());
    }
  }
}

void Endpoint::probe_soon() {
  own_probe_.reset();
  if (probe_timer_.armed()) probe_timer_.arm(0);
}

void Endpoint::send_read_probe() {
  if (connected() && !learner_ && !foreign_) read_probe_.send();
}

void Endpoint::eject(const Status& why) {
  install(Health::kEjected);
  const uint64_t for_ms = outlier_.eject(executor_.now_ms());
  ejection_timer_.arm(for_ms);
  metrics_.on_ejected();
  LOG_WARN_LIMITED(logger_, "member fails its calls, the next go to others", {"endpoint", address_},
                   {"for", std::chrono::milliseconds(for_ms)}, {"error", why.message()});
}

bool Endpoint::can_share_probes() const {
  return options_.shared_probes != nullptr && own_probe_ && healthy() && !read_probe_.waiting() &&
         number_ != kAnyConnection;
}

void Endpoint::publish_probe() {
  if (!can_share_probes()) return;
  own_probe_->status = status_;
  options_.shared_probes->publish(probe_key(), *own_probe_, executor_.now_ms());
}

bool Endpoint::adopt_probe() {
  const uint64_t now = executor_.now_ms();
  if (!can_share_probes() || streams_ > 0) return false;
  if (now - probed_ms_ >= kMaxSharedIntervals * options_.probe_interval_ms) return false;
  const uint64_t now_us = executor_.now_us();
  for (const Call* call : in_flight_) {
    if (now_us - call->started_us_ >= LagMonitor::kRoundMs * 1000) return false;
  }
  const std::optional<SharedProbes::Probe> shared = options_.shared_probes->find(probe_key(), now);
  if (!shared || shared->prober == this || shared->expires_ms < own_probe_->expires_ms)
    return false;
  // The other loop's connection may lead to another server with the same member ID.
  if (shared->history.id() != history_.id() ||
      shared->history.cluster_id() != history_.cluster_id()) {
    return false;
  }
  status_ = shared->status;
  status_took_us_ = shared->took_us;
  if (status_) learner_ = status_->learner;
  history_ = shared->history;
  answer_time_.on_answer(shared->took_us, now_us);
  upstream_.export_alarms();
  probe_timer_.arm(shared->expires_ms - now);
  upstream_.update_history();
  upstream_.lag_monitor_.on_shared_status();
  return true;
}

void Endpoint::probe() {
  if (connection_.state() != rpc::ChannelState::kReady) {
    // Connecting is the connection's own business, and the probe that follows it decides.
    probe_timer_.arm(options_.probe_interval_ms);
    return;
  }
  const bool redial_due = executor_.now_ms() >= connected_ms_ + options_.probe_interval_ms;
  if (foreign_ && redial_due) return redial();
  close_idle_bypass();
  if (adopt_probe()) return;
  // Waiting for another loop's result counts toward the timeout, so all loops give up together.
  const bool waited = can_share_probes() && executor_.now_ms() >= own_probe_->expires_ms;
  const uint64_t waited_ms =
      waited ? std::min(slack_ms(options_.probe_interval_ms), options_.probe_timeout_ms / 2) : 0;
  own_probe_.reset();
  rpc::CallOptions call;
  call.deadline_ms = executor_.now_ms() + options_.probe_timeout_ms - waited_ms;
  probed_us_ = executor_.now_us();
  probed_ms_ = executor_.now_ms();
  if (options_.account != nullptr && !foreign_) options_.account->sign(call);
  rpc::CallTarget& target = connection_.has_unverified() ? connection_.unverified()
                                                         : connection_.target({.urgent = true});
  late_timer_.arm(kBypassAfterMs);
  status_probe_.send(target, std::move(call), /*needs_ids=*/!identified_,
                     [this](const StatusProbe::Answer& answer) {
                       late_timer_.cancel();
                       if (!identify(answer)) return;
                       const bool had_bypass = connection_.has_bypass();
                       on_probe_answer(answer.result, answer.response);
                       upstream_.on_probed(*this, answer.result.status);
                       if (!had_bypass && connection_.has_bypass()) move_keep_alives();
                       publish_probe();
                     });
}

void Endpoint::on_probe_late() {
  if (!connected()) return;
  late_timer_.arm(kBypassAfterMs);
  if (connection_.bulk_received_ms() <= probed_ms_ + kBypassAfterMs / 2) return;
  // A fleet that only reloads its mirrors must not double its handshakes.
  const bool has_clients = std::ranges::any_of(in_flight_, [](const Call* call) {
    return rpc::find(call->options_.metadata, usage::kForwardedFor).has_value();
  });
  if (has_clients) connection_.open_bypass();
}

void Endpoint::close_idle_bypass() {
  const bool idle = executor_.now_ms() >= connection_.bulk_received_ms() + kBypassIdleMs;
  if (!idle || !connection_.has_bypass()) return;
  connection_.close_bypass();
  move_keep_alives();
}

void Endpoint::move_keep_alives() {
  const Status why = unavailable("gatehouse-proxy: the stream moves to another connection");
  for (size_t i = in_flight_.size(); i-- > 0;) {
    if (i >= in_flight_.size()) continue;
    Call& call = *in_flight_[i];
    if (call.is_keep_alive()) call.move_away(why);
  }
}

void Endpoint::on_probe_answer(const rpc::CallResult& result, std::string_view response) {
  probe_timer_.arm(options_.probe_interval_ms);
  if (result.status.code() == StatusCode::kDeadlineExceeded &&
      (connection_.uploading() || connection_.congested(executor_.now_ms() - probed_ms_))) {
    return;
  }
  probe_ended_ms_ = executor_.now_ms();
  status_.reset();
  awaits_first_probe_ = false;
  if (result.executed != rpc::Executed::kYes || result.status.code() == StatusCode::kUnavailable) {
    drop_number();
  } else {
    on_response();
  }
  // The token may be from before a restore; see Upstream::on_member_lost().
  if (!known_ && options_.account != nullptr &&
      result.status.code() == StatusCode::kDeadlineExceeded) {
    options_.account->set_token("");
  }
  if (result.executed != rpc::Executed::kYes) {
    // A connection that broke says so itself; here the member had its time and did not answer.
    if (result.executed == rpc::Executed::kMaybe) {
      set_answering(false, result.status.message());
      unanswered_ms_ = probed_ms_;  // the next probe may start before the timer fires
      silence_timer_.arm(kReadMs);
    }
    return;
  }
  // After a silence the answers before it say nothing. Members that get no calls, or few, are timed
  // by their probes.
  if (health_ == Health::kSilent) answer_time_ = AnswerTime();
  const uint64_t now_us = executor_.now_us();
  status_took_us_ = now_us - probed_us_;
  answer_time_.on_answer(status_took_us_, now_us);
  own_probe_ = {
      std::nullopt,
      status_took_us_,
      executor_.now_ms() + options_.probe_interval_ms + slack_ms(options_.probe_interval_ms),
      this,
      history_,
      probed_ms_};
  if (!result.status.ok()) {
    // Refused for want of a token, say: the member answers, and that is what was asked.
    known_ = true;
    set_impairment(lagging_, false);
    set_answering(result.status.code() != StatusCode::kUnavailable, result.status.message());
    return;
  }
  status_ = read_member_status(response);
  if (!status_) {
    set_answering(false, "its answer to Maintenance.Status is not a StatusResponse");
    return;
  }
  known_ = true;
  const MemberStatus status = *status_;
  learner_ = status.learner;
  note_progress(applied_index_, status.applied_index);
  set_answering(status.leader != 0, "it has no leader");
  set_impairment(lagging_, status.disk_stalled);
  set_corrupt(status.corrupt);
}

void Endpoint::set_impairment(bool lagging, bool stalled) {
  if (lagging == lagging_ && stalled == stalled_) return;
  lagging_ = lagging;
  stalled_ = stalled;
  if (!impaired()) recovery_timer_.arm(kRecoveryMs);
  report_fault();
}

void Endpoint::set_corrupt(bool corrupt) {
  if (std::exchange(corrupt_, corrupt) == corrupt) return;
  report_fault();
  if (corrupt) upstream_.on_wrong_data(*this);
}

std::string Endpoint::fault() const {
  if (foreign_) {
    const HistoryChoice& choice = upstream_.history_;
    return "its data is from another history: it has " + history_.describe() +
           ", and this proxy uses " + (choice.undecided() ? "none for now" : choice.describe()) +
           "; check where the address leads, and run gatehousectl doctor on all endpoints";
  }
  if (corrupt_) return "a CORRUPT alarm names it";
  return stalled_ ? "its disk is stalled or its database is damaged"
                  : "it lags behind the other members";
}

void Endpoint::report_fault() {
  if (!tells_health_) return;
  metrics_.set_healthy(connected() && healthy());
  if (impaired() || has_wrong_data()) {
    LOG_WARN_LIMITED(logger_, "avoiding an impaired member", {"endpoint", address_},
                     {"reason", fault()});
  } else {
    LOG_INFO_LIMITED(logger_, "member is no longer impaired", {"endpoint", address_});
  }
}

// While a call waits, the LagMonitor probes every member several times per timeout.
bool Endpoint::another_answers() const {
  return std::ranges::any_of(upstream_.endpoints_, [this](const auto& other) {
    return other.get() != this && other->rank() < Rank::kSilent &&
           other->probe_ended_ms_ > unanswered_ms_ + options_.probe_timeout_ms / 2;
  });
}

void Endpoint::leave_if_silent() {
  const uint64_t silent_ms = executor_.now_ms() - unanswered_ms_;
  const Status why =
      unavailable("connection to " + address_ + ": the member has not answered for " +
                  std::to_string(silent_ms) + " ms");
  const size_t streams = streams_;
  const size_t calls = calls_;
  const bool linger = options_.outage_wait_ms > silent_ms && !another_answers() &&
                      std::ranges::any_of(in_flight_, &Call::needs_connection);
  const uint64_t linger_ms = linger ? options_.outage_wait_ms - silent_ms : 0;
  if (connection_.end_silent(unanswered_ms_, why, linger_ms) == 0) return;
  for (size_t i = linger ? in_flight_.size() : 0; i-- > 0;) {
    if (i < in_flight_.size() && !in_flight_[i]->needs_connection()) in_flight_[i]->move_away(why);
  }
  LOG_WARN_LIMITED(logger_, "moving requests and streams away from an unresponsive member",
                   {"endpoint", address_}, {"calls", calls}, {"streams", streams});
}

void Endpoint::set_answering(bool answering, std::string_view why) {
  if (answering == (health_ != Health::kSilent)) return;
  install(answering ? Health::kGood : Health::kSilent);
  if (!tells_health_) return;
  if (answering) {
    LOG_INFO(logger_, "member answers again", {"endpoint", address_});
  } else {
    LOG_WARN(logger_, "member does not serve, calls go to others", {"endpoint", address_},
             {"error", why});
  }
}

void Endpoint::install(Health health) {
  health_ = health;
  ejection_timer_.cancel();
  if (health == Health::kGood) since_ms_ = executor_.now_ms();
  if (tells_health_) metrics_.set_healthy(connected() && healthy());
}

}  // namespace gatehouse::upstream
