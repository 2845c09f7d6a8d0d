#include "proxy/host/checks/monitor.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "common/base/check.h"
#include "common/base/duration.h"

namespace gatehouse::agent {
namespace {

// Failures read "TARGET: CAUSE: OUTPUT". Returns the message without the output.
std::string cause_of(const Status& status) {
  const std::string& message = status.message();
  const size_t first = message.find(": ");
  size_t end = first == std::string::npos ? first : message.find(": ", first + 1);
  // These name a protocol, not yet the cause.
  const std::string head = message.substr(0, end);
  if (end != std::string::npos && (head.ends_with(": tls") || head.ends_with(": gRPC"))) {
    end = message.find_first_of("0123456789", end);
  }
  return message.substr(0, end);
}

Health::State health_of(const std::optional<Status>& verdict) {
  if (!verdict) return Health::State::kUnknown;
  return verdict->ok() ? Health::State::kHealthy : Health::State::kUnhealthy;
}

}  // namespace

Monitor::Monitor(const Context& context, const CheckOptions& options, std::string id,
                 std::string address, std::optional<Status> inherited,
                 std::function<void()> on_change)
    : context_(context),
      options_(options),
      id_(std::move(id)),
      address_(std::move(address)),
      on_change_(std::move(on_change)),
      verdict_(std::move(inherited)),
      health_(options.rise, options.fall, health_of(verdict_)),
      timer_(context.executor, [this] { run(); }) {
  if (options.tls) tls_dialer_ = context.support.tls_dialer(*options.tls, options.kind);
  timer_.arm(0);
}

Status Monitor::latest() const {
  if (repeats_ == 0) return verdict_.value_or(Status());
  return latest_.ok() || options_.name.empty() ? latest_ : latest_.with_context(options_.name);
}

Status Monitor::public_verdict() const {
  if (!verdict_ || verdict_->ok()) return {};
  const std::string label = options_.name.empty() ? "" : options_.name + ": ";
  std::string_view failure = verdict_->message();
  if (failure.starts_with(label)) failure.remove_prefix(label.size());
  const std::string cause = cause_of(unavailable(std::string(failure)));
  const bool quotes =
      options_.kind == CheckOptions::Kind::kExec || cause.find(": HTTP ") != std::string::npos;
  return quotes ? Status(verdict_->code(), label + cause) : *verdict_;
}

bool Monitor::has_output() const { return cause_of(latest_) != latest_.message(); }

void Monitor::recheck() {
  if (options_.kind == CheckOptions::Kind::kNone) return;
  check_.reset();
  timer_.arm(0);
  if (health_.state() == Health::State::kUnhealthy) return;
  verdict_.reset();
  health_.reset();
}

void Monitor::run() {
  began_ms_ = context_.executor.now_ms();
  if (options_.kind == CheckOptions::Kind::kTtl) return on_result(check_heartbeat());
  check_ = begin_check(context_.executor, tls_dialer_ ? *tls_dialer_ : context_.dialer,
                       context_.commands, options_, address_, [this](const Status& status) {
                         context_.executor.destroy_later(std::move(check_));
                         on_result(status);
                       });
}

Status Monitor::check_heartbeat() const {
  CHECK(context_.support.heartbeats != nullptr);
  const std::optional<Heartbeat> heartbeat = context_.support.heartbeats->find(id_);
  if (!heartbeat) return unavailable("TTL check: no heartbeat yet");
  if (!heartbeat->passing) {
    return unavailable("TTL check: the service reported a failure" +
                       (heartbeat->reason.empty() ? "" : ": " + heartbeat->reason));
  }
  const std::chrono::milliseconds ttl(options_.ttl_ms);
  if (static_cast<int64_t>(began_ms_) - heartbeat->received_ms <= ttl.count()) return Status();
  return unavailable("TTL check: no heartbeat within " + format_duration(ttl));
}

void Monitor::on_result(const Status& status) {
  if (options_.kind != CheckOptions::Kind::kNone) {
    const uint64_t took_ms = context_.executor.now_ms() - began_ms_;
    timer_.arm(options_.interval_ms - std::min(options_.interval_ms, took_ms));
  }
  std::string cause = cause_of(status);
  repeats_ = cause == cause_of(latest_) ? repeats_ + 1 : 1;
  latest_ = status;
  const bool new_cause = health_.state() == Health::State::kUnhealthy && !status.ok() &&
                         repeats_ >= options_.fall && cause != verdict_cause_;
  if (!health_.observe(status.ok()) && !new_cause) return;
  verdict_cause_ = std::move(cause);
  verdict_ = latest();
  on_change_();
}

}  // namespace gatehouse::agent
