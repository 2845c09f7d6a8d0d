#include "proxy/host/agent.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <utility>

namespace gatehouse::agent {

namespace {

// Longer than any check's own.
constexpr uint64_t kDialTimeoutMs = uint64_t{2} * 3600 * 1000;

constexpr uint64_t kTickMs = 1000;

// 0 if nothing expires.
int64_t first_expiry(const tls::ReloadingContext& context) {
  double first_s = INFINITY;
  for (const auto& file : context.file_statuses()) first_s = std::min(first_s, file.expiry_s);
  return std::isfinite(first_s) ? static_cast<int64_t>(first_s) : 0;
}

}  // namespace

Agent::Agent(loop::EventLoop& loop, sources::Cluster& cluster, AgentOptions options,
             metrics::Registry& registry, Store& store, advertise::Roster& roster)
    : loop_(loop),
      cluster_(cluster),
      options_(std::move(options)),
      registry_(registry),
      store_(store),
      roster_(roster),
      dialer_(loop, {.timeout_ms = kDialTimeoutMs}),
      tls_dialers_(loop, kDialTimeoutMs, logger_) {}

Result<net::Address> Agent::listen_for_dns(const net::Address& address, dns::Zones zones,
                                           sources::RecordSource& records,
                                           loop::ListeningSockets* sockets) {
  dns_ =
      std::make_unique<dns::Server>(loop_, std::move(zones), records, cluster_, kept_, registry_);
  return dns_->listen(address, sockets);
}

void Agent::begin(const std::string& inherited) {
  on_duty_ = true;
  services_.reset();  // first, because it removes its metrics
  services_ = std::make_unique<LocalServices>(
      loop_, cluster_, dialer_, commands_, options_.services, metrics_, logger_,
      CheckSupport{std::bind_front(&TlsDialers::make, &tls_dialers_), &store_.heartbeats()});
  services_->set_host_address(address_);
  services_->take_over(inherited);
  if (!options_.resolver) return;
  const std::string prefix = options_.resolver->prefix + '/';
  proxy_records_ = std::make_unique<sources::PrefixSet>(
      cluster_, input_limit_, sources::PrefixSet::Copies{{prefix, {}}},
      [this, prefix](const auto& copies) {
        roster_.set(sources::values_of(copies.at(prefix).pairs, prefix));
      });
  own_record_ =
      std::make_unique<advertise::Registration>(loop_, cluster_, *options_.resolver, logger_);
}

void Agent::declare(const Declared& declared) {
  metrics_.rejected.set(static_cast<double>(declared.rejected.size()));
  rejected_ = declared.rejected;
  registers_ = !declared.services.empty() || !options_.services.group.empty();
  prepare(/*needs_address=*/!declared.templates.empty() || options_.services.has_files);
  services_->set_removed(declared.removed);
  services_->declare(declared.services, declared.drained);
  if (std::exchange(seen_resumes_, declared.resumes) != declared.resumes) services_->verify();
  if (!templates_ && !declared.templates.empty()) {
    templates_ = std::make_unique<templates::Templates>(
        cluster_, input_limit_,
        templates::Templates::Options{options_.key_namespace, options_.services.prefix,
                                      options_.services.domain, options_.services.host_name,
                                      address_, &kept_},
        registry_, *options_.failing_files);
  }
  if (templates_) templates_->declare(declared.templates);
  publish_problems();
}

void Agent::change(const ServiceChange& change) {
  registers_ = true;
  prepare(/*needs_address=*/true);
  services_->change(change);
  if (change.kind != ServiceChange::Kind::kResume) return;
  ++seen_resumes_;
  services_->verify();
}

void Agent::prepare(bool needs_address) {
  if (address_.empty() && !host_address_ && (registers_ || needs_address)) {
    host_address_.emplace(
        loop_, cluster_, [this] { return cluster_.endpoints(); },
        [this](const std::string& address) { on_address(address); });
  }
  if (registers_ && !tick_timer_.armed()) tick();
}

void Agent::guard_drain(const std::string& id, uint64_t min_healthy, uint64_t deadline_ms,
                        DrainGuard::Done done) {
  if (!on_duty_) return done(unavailable("not drained: the proxy is starting or stopping"));
  std::vector<DrainGuard::Instance> leaving;
  for (const auto& [key, instance] : services_->instances()) {
    const Instance& checks = *instance.checks;
    // Until its first check, a record from before the proxy's restart may be serving. An instance
    // that is not in DNS needs no guard, so a broken one can always be replaced.
    const bool serves = !checks.drained() && checks.state() != Health::State::kUnhealthy;
    if (!serves || (id != kWholeHost && id != instance.service.id())) continue;
    if (instance.host.empty()) {
      return done(unavailable("not drained: the proxy does not know this host's address yet"));
    }
    std::set<std::string> other_keys = {instance.keys.with_address, instance.keys.full};
    other_keys.erase(instance.keys.plain);
    leaving.push_back({instance.key, std::move(other_keys), instance.host, checks.address(),
                       services_->has_marker(instance.key)});
  }
  if (leaving.empty()) return done(Status());
  const uint64_t now = loop_.now_ms();
  if (now >= deadline_ms)
    return done(unavailable("not drained: the members did not answer in time"));
  std::erase_if(guards_, [](const DrainGuard& guard) { return guard.finished(); });
  const auto is_leftover = [this](const std::string& key, int64_t lease) {
    return services_->is_leftover(key, lease);
  };
  guards_.emplace_back(loop_, cluster_, options_.services.prefix, std::move(leaving), is_leftover,
                       min_healthy, deadline_ms - now,
                       [this, id, done = std::move(done)](const Status& status) {
                         // A failed transaction may have deleted the records all the same.
                         status.ok() ? services_->set_leaving(id, true) : services_->verify();
                         done(status);
                       });
}

void Agent::end_guard(const std::string& id) {
  if (services_) services_->set_leaving(id, false);
}

std::string Agent::hand_over() {
  on_duty_ = false;
  templates_.reset();
  own_record_.reset();
  return services_ ? services_->hand_over() : "";
}

void Agent::withdraw(UniqueFunction<void()> done) {
  on_duty_ = false;
  templates_.reset();  // the next process may start while this one drains
  if (!services_) return loop_.post(std::move(done));
  services_->withdraw([this, done = std::move(done)]() mutable {
    own_record_ ? own_record_->withdraw(std::move(done)) : loop_.post(std::move(done));
  });
}

void Agent::describe_services(debug::Part& part) const {
  if (services_) services_->describe(part);
}

void Agent::describe_templates(debug::Part& part) const {
  if (templates_) templates_->describe(part);
}

void Agent::describe_rejected(debug::Part& part) const {
  for (const std::string& error : rejected_) {
    if (part.item()) part.add("error", error);
  }
}

void Agent::tick() {
  tick_timer_.arm(kTickMs);
  if (options_.member_tls != nullptr) {
    services_->set_certificate_expiry(first_expiry(*options_.member_tls));
  }
  for (const auto& [key, instance] : services_->instances()) {
    if (!on_duty_ || !instance.checks->expired()) continue;
    store_.executor().post(
        [&store = store_, service = instance.service] { store.remove_expired(service); });
  }
  // A new connection may lead to a restored cluster.
  const uint64_t last = cluster_.last_connection();
  if (std::exchange(seen_connection_, last) != last) services_->on_reconnected();
  publish_problems();
}

void Agent::publish_problems() {
  std::map<std::string, std::string> unregistered;
  for (const auto& [key, instance] : services_->instances()) {
    std::string cause = services_->problem(instance);
    if (!cause.empty()) unregistered[instance.service.id()] = std::move(cause);
  }
  options_.problems->set(rejected_, unregistered);
}

void Agent::on_address(const std::string& address) {
  if (std::exchange(address_, address) == address) return;
  if (registers_ && is_loopback(address)) {
    LOG_WARN(logger_,
             "local services will be registered with a loopback address that other hosts cannot "
             "reach; set --services-address",
             {"address", address});
  }
  services_->set_host_address(address);
  if (templates_) templates_->set_host_address(address);
}

}  // namespace gatehouse::agent
