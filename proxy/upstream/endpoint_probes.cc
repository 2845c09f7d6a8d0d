// The part of Endpoint that probes the member, and acts when a probe is late or unanswered.
#include <algorithm>
#include <string>
#include <utility>

#include "etcd/access/credentials.h"
#include "etcd/releases.h"
#include "etcd/usage/forwarded.h"
#include "proxy/upstream/account.h"
#include "proxy/upstream/call.h"
#include "proxy/upstream/endpoint.h"
#include "proxy/upstream/releases.h"

namespace gatehouse::upstream {
namespace {

// After a probe has timed out, the loop gets this long to read what has arrived meanwhile. This
// process may have been stalled, rather than the member.
constexpr uint64_t kReadMs = 20;
// Unanswered requests of this total size count as a transfer.
constexpr size_t kUploadBytes = size_t{64} * 1024;

std::string trouble_of(const Status& status) {
  std::string text = status.message().empty() ? status.to_string() : status.message();
  // This is the 404 of a web server that speaks HTTP/2, such as a member's metrics port.
  if (status.code() == StatusCode::kUnimplemented) {
    text += " (check that --endpoints has the client port)";
  }
  return text;
}

}  // namespace

void Endpoint::probe_soon() {
  must_probe_ = true;
  if (probe_timer_.armed()) probe_timer_.arm(0);
}

void Endpoint::send_read_probe() {
  if (connected() && !health_.learner && !foreign_) read_probe_.send();
}

// How long a loop waits for another loop's probe that is due. It is 0 if it has to probe by itself.
uint64_t Endpoint::probe_slack_ms() const {
  const uint64_t now_us = executor_.now_us();
  const auto is_slow = [now_us](const Call* call) {
    return now_us - call->started_us_ >= LagMonitor::kRoundMs * 1000;
  };
  if (health_.prober == this || streams_ > 0 || !connected() || foreign_ || read_probe_.waiting() ||
      number_ == kAnyConnection || std::ranges::any_of(in_flight_, is_slow)) {
    return 0;
  }
  return std::min(LagMonitor::kRoundMs + status_took_ms(), (options_.probe_interval_ms + 1) / 2);
}

uint64_t Endpoint::probe_due_ms() const {
  const uint64_t interval_ms = options_.probe_interval_ms;
  const uint64_t own_ms = std::max(probed_ms_, probe_ended_ms_);
  const uint64_t slack_ms = probe_slack_ms();
  if (slack_ms == 0) return own_ms + (busy() ? std::min(interval_ms, kStreamProbeMs) : interval_ms);
  return std::min(std::max(own_ms, health_.answered_ms) + interval_ms + slack_ms,
                  own_ms + kMaxSharedIntervals * interval_ms);
}

// The timer fires early if necessary, because a stream may start in the meantime.
void Endpoint::arm_probe_timer() {
  const uint64_t now = executor_.now_ms();
  probe_timer_.arm(std::clamp(probe_due_ms(), now, now + kStreamProbeMs) - now);
}

void Endpoint::on_probe_timer() {
  // A new connection starts a probe by itself.
  if (connection_.state() != rpc::ChannelState::kReady) return;
  upstream_.refresh_list();
  const uint64_t now = executor_.now_ms();
  const uint64_t dialed_ms = dialed_ms_.value_or(0);
  const bool redial_due = step_ != Step::kAwaitingLookup && probed_ms_ >= dialed_ms &&
                          now >= dialed_ms + options_.probe_interval_ms;
  if (foreign_ && redial_due) return redial();
  close_idle_bypass();
  if (must_probe_) return send_probe(/*waited_ms=*/0);
  if (now >= probe_due_ms()) return send_probe(probe_slack_ms());
  arm_probe_timer();
}

void Endpoint::send_probe(uint64_t waited_ms) {
  // There is more time if all members are slow, and the most on a new connection, so that a fleet
  // does not answer an overload with handshakes.
  const uint64_t longest_ms = options_.longest_probe_ms();
  const uint64_t timeout_ms = probed_ ? std::clamp(4 * upstream_.lag_monitor_.fastest_status_ms(),
                                                   options_.probe_timeout_ms, longest_ms)
                                      : longest_ms;
  probe_timer_.cancel();
  probed_us_ = executor_.now_us();
  probed_ms_ = executor_.now_ms();
  rpc::CallOptions call;
  // Waiting for another loop's result counts toward the timeout, so all loops give up together.
  call.deadline_ms = probed_ms_ + timeout_ms - std::min(waited_ms, timeout_ms / 2);
  if (options_.account != nullptr && !foreign_) options_.account->sign(call);
  call.metadata.emplace_back(usage::kPurpose, usage::kForProxy);
  rpc::CallTarget& target = connection_.has_unverified() ? connection_.unverified()
                                                         : connection_.target({.urgent = true});
  watch_for_crowding();
  status_probe_.send(target, std::move(call), /*needs_ids=*/step_ != Step::kIdentified,
                     [this](const StatusProbe::Answer& answer) { on_probe_answer(answer); });
}

void Endpoint::on_probe_answer(const StatusProbe::Answer& answer) {
  const uint64_t now = executor_.now_ms();
  must_probe_ = false;
  probe_timer_.arm(std::min(options_.probe_interval_ms, kStreamProbeMs));
  if (!identify(answer)) return;
  const bool had_bypass = connection_.has_bypass();
  const bool reports = answer.conclusive && step_ == Step::kIdentified && history().current();
  const std::optional<ProbeResult> result = result_of(answer);
  change_health(
      [&](Health& health) {
        if (result) health.on_probe(*result, now);
      },
      reports);
  upstream_.on_probed(*this, answer.result.status);
  if (!had_bypass && connection_.has_bypass()) move_keep_alives();
}

// Returns nothing if the outcome says nothing about the member.
std::optional<ProbeResult> Endpoint::result_of(const StatusProbe::Answer& answer) {
  const Status& status = answer.result.status;
  const rpc::Executed executed = answer.result.executed;
  const bool timed_out = status.code() == StatusCode::kDeadlineExceeded;
  const bool is_unavailable = status.code() == StatusCode::kUnavailable;
  if (timed_out &&
      (connection_.uploading() || connection_.congested(executor_.now_ms() - probed_ms_))) {
    return std::nullopt;
  }
  probe_ended_ms_ = executor_.now_ms();
  if (executed == rpc::Executed::kYes) abandoned_on_bypass_.on_answer(probed_us_);
  if (executed == rpc::Executed::kYes && !is_unavailable) {
    on_response();
    if (abandoned_ms_ < probed_ms_) abandoned_ms_.reset();
  } else {
    drop_number();
  }
  // The token may be from before a restore; see Upstream::on_member_lost().
  if (timed_out && !probed_ && options_.account != nullptr) options_.account->set_token("");
  if (executed == rpc::Executed::kNo) return std::nullopt;

  ProbeResult result{.prober = this, .sent_ms = probed_ms_, .reconnected = !probed_};
  if (executed == rpc::Executed::kMaybe) {
    unanswered_ms_ = probed_ms_;  // the next probe may start before the timer fires
    silence_timer_.arm(kReadMs);
    result.trouble = trouble_of(status);
    return result;
  }
  result.took_us = executor_.now_us() - probed_us_;
  // A refusal for lack of a token also shows that the member answers.
  if (status.ok()) result.status = read_member_status(answer.response);
  if (is_unavailable) {
    result.trouble = trouble_of(status);
  } else if (status.ok() && !result.status) {
    result.trouble = "its answer to Maintenance.Status is not a StatusResponse";
  } else if (result.status && result.status->id == 0 && result.status->leader == 0) {
    result.trouble = "it reports no member ID, so it is not etcd; kine is not supported";
  } else if (result.status && result.status->leader == 0) {
    result.trouble = "it has no leader";
  }
  set_lacks_api(status.code() == StatusCode::kUnimplemented);
  probed_ = true;
  release_ = result.status ? etcd::version_number(result.status->version) : 0;
  if (etcd::is_auth_error(status.message())) release_ = etcd::kFirstToGuardStatus;
  return result;
}

bool Endpoint::all_releases(const Upstream& upstream, bool (*holds)(int64_t version)) {
  bool any = false;
  for (const auto& endpoint : upstream.endpoints_) {
    if (endpoint->foreign_ || endpoint->connection_number() == kAnyConnection) continue;
    if (!endpoint->probed_ || !holds(endpoint->release_)) return false;
    any = true;
  }
  return any;
}

bool withstands_txn_reads(const Upstream& upstream) {
  return Endpoint::all_releases(upstream, etcd::withstands_txn_reads);
}

bool reports_progress(const Upstream& upstream) {
  return Endpoint::all_releases(upstream, etcd::has_reliable_progress);
}

bool withstands_auth_status(const Upstream& upstream) {
  // Gatehouse members report their history even to a caller to whom they refuse their status.
  return upstream.has_history() || Endpoint::all_releases(upstream, etcd::withstands_auth_status);
}

void Endpoint::leave_if_silent() {
  const Status why = unavailable("connection to " + address() + ": the member has not answered");
  auto keep = [this, limit_ms = kMaxSilenceMs](uint64_t silent_ms, bool acknowledged) mutable {
    const bool needed = std::ranges::any_of(in_flight_, &Call::needs_connection);
    // An abandoned write can be overtaken only through another connection. Without one, this is the
    // last tie to the cluster.
    upstream_.refresh_list();
    if (!needed && (connected() || (abandoned_ms_ && upstream_.list_.is_connected()))) return false;
    // A reset cannot recall what the host of a frozen member has received.
    if (acknowledged) limit_ms = silent_ms + kMaxSilenceMs;
    // As long as new calls wait for a member, so do those that have been sent.
    if (needed && upstream_.holds_calls()) {
      limit_ms = std::max(limit_ms, std::min(silent_ms + kMaxSilenceMs, options_.outage_wait_ms));
    }
    return silent_ms < limit_ms;
  };
  const size_t streams = streams_;
  const size_t calls = calls_;
  if (connection_.suspend_silent(unanswered_ms_, why, keep) == 0) return;
  move_calls(why, [](const Call& call) { return !call.needs_connection(); });
  LOG_WARN_LIMITED(logger_, "moving requests and streams away from an unresponsive member",
                   {"endpoint", address()}, {"ip", id_.ip}, {"calls", calls}, {"streams", streams});
}

void Endpoint::open_bypass_if_crowded() {
  const bool probing = !probe_timer_.armed();
  if (!connected() || (!probing && calls_ == 0)) return;
  watch_for_crowding();
  const uint64_t now = executor_.now_ms();
  const uint64_t waited_ms = std::max(probing ? now - probed_ms_ : 0, backlog().longest_wait_ms);
  if (waited_ms < kBypassAfterMs) return;
  // A load balancer's buffers can hide an upload from the socket.
  size_t request_bytes = 0;
  for (const Call* call : in_flight_) request_bytes += call->kind_.stream ? 0 : call->sent_bytes_;
  const bool downloading = connection_.bulk_received_ms() + kBypassAfterMs / 2 > now;
  if (!downloading && request_bytes < kUploadBytes) return;
  // A fleet that only reloads its mirrors must not double its handshakes.
  const bool has_clients = std::ranges::any_of(in_flight_, [](const Call* call) {
    return rpc::find(call->options_.metadata, usage::kForwardedFor).has_value();
  });
  if (has_clients) on_crowded();
}

void Endpoint::on_crowded() {
  if (!connected() || !busy()) return;
  crowded_ms_ = executor_.now_ms();
  connection_.open_bypass();
}

void Endpoint::close_idle_bypass() {
  const bool idle =
      executor_.now_ms() >= std::max(crowded_ms_, connection_.bulk_received_ms()) + kBypassIdleMs;
  if (!idle || !connection_.has_bypass()) return;
  // Only a probe on the bypass can show that its writes have arrived.
  const auto writes_on_bypass = [](const Call* call) { return call->on_bypass_ && call->changes_; };
  if (!abandoned_on_bypass_.empty() || std::ranges::any_of(in_flight_, writes_on_bypass)) return;
  connection_.close_bypass();
  move_keep_alives();
}

}  // namespace gatehouse::upstream
