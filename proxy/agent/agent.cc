#include "proxy/agent/agent.h"

#include <functional>
#include <utility>

namespace gatehouse::agent {

namespace {

// Longer than any check's own.
constexpr uint64_t kDialTimeoutMs = uint64_t{2} * 3600 * 1000;

constexpr uint64_t kConnectionCheckMs = 1000;

bool is_loopback(const std::string& address) {
  return address.starts_with("127.") || address == "::1";
}

}  // namespace

Agent::Agent(loop::EventLoop& loop, upstream::Upstream& upstream, const AgentOptions& options,
             metrics::Registry& registry, const log::Logger& logger, const Heartbeats* heartbeats)
    : loop_(loop),
      upstream_(upstream),
      logger_(logger),
      metrics_(registry),
      // What goes to members may go twice: a lease too many ends by itself.
      members_(upstream, {.repeat = upstream::Repeat::kUntilAnswered, .own = true}),
      dialer_(loop, {.timeout_ms = kDialTimeoutMs}),
      commands_(loop),
      tls_dialers_(loop, kDialTimeoutMs, logger),
      services_(loop, members_, dialer_, commands_, options.services, metrics_, logger,
                {std::bind_front(&TlsDialers::make, &tls_dialers_), heartbeats}) {
  address_ = options.host_address;
  services_.set_host_address(address_);
}

void Agent::declare(const Declared& declared) {
  rejected_ = declared.rejected;
  metrics_.rejected.set(static_cast<double>(rejected_.size()));
  if (address_.empty() && !host_address_ && !declared.services.empty()) {
    host_address_.emplace(
        loop_, [this] { return upstream_.endpoints(); },
        [this](const std::string& address) { on_address(address); });
  }
  if (!connection_timer_.armed()) check_connections();
  services_.declare(declared.services, declared.drained);
}

void Agent::describe_rejected(debug::Part& part) const {
  for (const std::string& error : rejected_) {
    if (part.item()) part.add("error", error);
  }
}

// A new connection may lead to a restored cluster.
void Agent::check_connections() {
  connection_timer_.arm(kConnectionCheckMs);
  const uint64_t last = upstream_.last_connection();
  if (std::exchange(seen_connection_, last) != last) services_.reconcile();
}

void Agent::on_address(const std::string& address) {
  if (std::exchange(address_, address) == address) return;
  if (is_loopback(address)) {
    LOG_WARN(logger_,
             "local services will be registered with a loopback address that other hosts cannot "
             "reach; set --services-address",
             {"address", address});
  }
  services_.set_host_address(address);
}

}  // namespace gatehouse::agent
