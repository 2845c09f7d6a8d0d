#include "proxy/host/checks/instance.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "common/net/address.h"

namespace gatehouse::agent {

namespace {

std::string_view state_name(Health::State state) {
  switch (state) {
    case Health::State::kUnknown:
      return "unknown";
    case Health::State::kHealthy:
      return "healthy";
    case Health::State::kUnhealthy:
      return "unhealthy";
  }
  return "";
}

std::string kind_name(const CheckOptions& check) {
  constexpr const char* kNames[] = {"none", "tcp", "http", "grpc", "exec", "ttl"};
  static_assert(std::size(kNames) == static_cast<size_t>(CheckOptions::Kind::kTtl) + 1);
  if (check.kind == CheckOptions::Kind::kHttp && check.tls) return "https";
  return kNames[static_cast<size_t>(check.kind)];
}

double seconds_since_1970() {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  return std::chrono::duration<double>(now).count();
}

std::string host_and_port(const std::string& host, uint16_t port) {
  return port == 0 || host.empty() ? host : net::Address{.host = host, .port = port}.to_string();
}

void append_failure(std::string& text, const Status& status) {
  if (!status.ok()) text.append(text.empty() ? "" : "; ").append(status.message());
}

}  // namespace

Instance::Instance(const Context& context, Declaration service, std::string host,
                   Verdicts& inherited, OnChange on_change)
    : context_(context),
      service_(std::move(service)),
      host_(std::move(host)),
      address_(host_and_port(host_, service_.port)),
      on_change_(std::move(on_change)),
      changed_ms_(context.executor.now_ms()) {
  if (host_.empty()) return;
  for (const CheckOptions& check : service_.checks) {
    const auto verdict = inherited.extract(verdict_key(monitors_.size()));
    monitors_.emplace_back(context_, check, service_.id(),
                           host_and_port(check.address.empty() ? host_ : check.address,
                                         check.port == 0 ? service_.port : check.port),
                           verdict ? std::optional(verdict.mapped()) : std::nullopt, [this] {
                             update_state();
                             on_change_();
                           });
  }
  update_state();
}

Instance::~Instance() {
  context_.metrics.healthy.remove({service_.name, service_.instance});
  context_.metrics.changed.remove({service_.name, service_.instance});
  context_.metrics.drained.remove({service_.name, service_.instance});
}

void Instance::set_drain(std::optional<std::string> reason) {
  if (std::exchange(drain_, std::move(reason)) && !drained()) {
    for (Monitor& monitor : monitors_) monitor.recheck();
    update_state();
  }
  context_.metrics.drained.with({service_.name, service_.instance}).set(drained() ? 1 : 0);
}

std::string Instance::reason() const {
  std::string text;
  for (const Monitor& monitor : monitors_)
    append_failure(text, monitor.verdict().value_or(Status()));
  return text;
}

etcd::ServiceInstance Instance::summary(bool verdicts) const {
  etcd::ServiceInstance result{.address = address_, .tags = service_.tags, .meta = service_.meta};
  for (size_t i = 0; i < monitors_.size(); ++i) {
    const CheckOptions& options = service_.checks[i];
    if (options.kind == CheckOptions::Kind::kNone) continue;
    etcd::ServiceCheck& check = result.checks.emplace_back();
    check.name = options.name.empty() ? kind_name(options) : options.name;
    const std::optional<Status>& verdict = monitors_[i].verdict();
    if (!verdicts || !verdict) continue;
    check.state = verdict->ok() ? "passing" : "failing";
    check.reason = monitors_[i].public_verdict().message();
  }
  return result;
}

etcd::ServiceInstance Instance::status() const {
  etcd::ServiceInstance result = summary(/*verdicts=*/true);
  result.state = drained() ? "drained" : "failing";
  for (const Monitor& monitor : monitors_) append_failure(result.reason, monitor.public_verdict());
  if (drain_) result.reason = *drain_;
  if (drained() && result.reason.empty()) result.reason = "drained by an operator";
  return result;
}

// A verdict is not inherited by a check of another kind or at another address.
std::string Instance::verdict_key(size_t check) const {
  const auto kind = static_cast<int>(service_.checks[check].kind);
  return service_.id() + ' ' + address_ + ' ' + std::to_string(check) + ' ' + std::to_string(kind) +
         service_.checks[check].address;
}

void Instance::save(Verdicts& verdicts) const {
  for (size_t i = 0; i < monitors_.size(); ++i) {
    if (const auto& verdict = monitors_[i].verdict()) verdicts[verdict_key(i)] = *verdict;
  }
}

void Instance::update_state() {
  if (host_.empty()) return;
  Health::State state = Health::State::kHealthy;
  uint32_t failed_checks = 0;
  for (size_t i = 0; i < monitors_.size() && failed_checks == 0; ++i) {
    const std::optional<Status>& verdict = monitors_[i].verdict();
    if (!verdict) {
      state = Health::State::kUnknown;
    } else if (!verdict->ok()) {
      state = Health::State::kUnhealthy;
      failed_checks = service_.checks[i].fall;
    }
  }
  if (std::exchange(state_, state) == state || state == Health::State::kUnknown) return;
  const uint64_t now = context_.executor.now_ms();
  const std::chrono::milliseconds lasted(now - std::exchange(changed_ms_, now));
  const bool healthy = state == Health::State::kHealthy;
  if (healthy) {
    LOG_INFO(context_.logger, "a service of this host is healthy", {"service", service_.name},
             {"instance", service_.instance}, {"address", address_}, {"after", lasted});
  } else {
    LOG_WARN(context_.logger, "a service of this host is unhealthy", {"service", service_.name},
             {"instance", service_.instance}, {"address", address_}, {"after", lasted},
             {"failed-checks", failed_checks}, {"error", reason()});
  }
  context_.metrics.healthy.with({service_.name, service_.instance}).set(healthy ? 1 : 0);
  context_.metrics.changed.with({service_.name, service_.instance}).set(seconds_since_1970());
}

void Instance::describe(debug::Part& part) const {
  if (!part.item()) return;
  part.add("service", service_.name).add("instance", service_.instance).add("address", address_);
  part.add("state", state_name(state_)).add("drained", drained());
  part.add("for_ms", context_.executor.now_ms() - changed_ms_);
  std::string latest;
  for (const Monitor& monitor : monitors_) append_failure(latest, monitor.latest());
  if (latest.empty() && state_ != Health::State::kUnknown) latest = "passed";
  if (host_.empty()) latest = "waiting for this host's address; see --services-address";
  // A check may run as root, or send credentials.
  if (std::ranges::any_of(monitors_, &Monitor::has_output)) {
    part.add_key("last_check", latest);
  } else {
    part.add("last_check", latest);
  }
}

}  // namespace gatehouse::agent
