#include "proxy/local_services/instance.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "common/net/address.h"

namespace gatehouse::local_services {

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

double seconds_since_1970() {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  return std::chrono::duration<double>(now).count();
}

}  // namespace

Instance::Instance(const Context& context, Declaration service, std::string host,
                   OnChange on_change)
    : context_(context),
      service_(std::move(service)),
      host_(std::move(host)),
      address_(service_.port == 0 ? host_
                                  : net::Address{.host = host_, .port = service_.port}.to_string()),
      on_change_(std::move(on_change)),
      health_(service_.check.rise, service_.check.fall),
      changed_ms_(context.executor.now_ms()),
      timer_(context.executor, [this] { check(); }) {
  check();
}

Instance::~Instance() {
  context_.metrics.healthy.remove({service_.name, service_.instance});
  context_.metrics.changed.remove({service_.name, service_.instance});
  context_.metrics.drained.remove({service_.name, service_.instance});
}

void Instance::set_drained(bool drained) {
  drained_ = drained;
  context_.metrics.drained.with({service_.name, service_.instance}).set(drained ? 1 : 0);
}

void Instance::check() {
  began_ms_ = context_.executor.now_ms();
  check_ = begin_check(context_.executor, context_.dialer, context_.commands, service_.check,
                       address_, [this](const Status& status) { on_checked(status); });
}

void Instance::on_checked(const Status& status) {
  context_.executor.destroy_later(std::move(check_));
  // Without a check there is nothing that could change.
  if (service_.check.kind != CheckOptions::Kind::kNone) {
    const uint64_t took_ms = context_.executor.now_ms() - began_ms_;
    timer_.arm(service_.check.interval_ms - std::min(service_.check.interval_ms, took_ms));
  }
  last_ = status;
  if (health_.observe(status.ok())) report_change();
}

void Instance::report_change() {
  const uint64_t now = context_.executor.now_ms();
  const std::chrono::milliseconds lasted(now - std::exchange(changed_ms_, now));
  const bool healthy = health_.state() == Health::State::kHealthy;
  if (healthy) {
    LOG_INFO(context_.logger, "a service of this host is healthy", {"service", service_.name},
             {"instance", service_.instance}, {"address", address_}, {"after", lasted});
  } else {
    LOG_WARN(context_.logger, "a service of this host is unhealthy", {"service", service_.name},
             {"instance", service_.instance}, {"address", address_}, {"after", lasted},
             {"failed-checks", service_.check.fall}, {"error", last_.message()});
  }
  context_.metrics.healthy.with({service_.name, service_.instance}).set(healthy ? 1 : 0);
  context_.metrics.changed.with({service_.name, service_.instance}).set(seconds_since_1970());
  on_change_();
}

void Instance::describe(debug::Part& part) const {
  if (!part.item()) return;
  part.add("service", service_.name).add("instance", service_.instance).add("address", address_);
  part.add("state", state_name(health_.state())).add("drained", drained_);
  part.add("for_ms", context_.executor.now_ms() - changed_ms_);
  part.add("last_check",
           last_.ok() ? std::string_view(health_.state() == Health::State::kUnknown ? "" : "passed")
                      : std::string_view(last_.message()));
}

}  // namespace gatehouse::local_services
