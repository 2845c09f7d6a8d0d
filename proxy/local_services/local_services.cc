#include "proxy/local_services/local_services.h"

#include <utility>

#include "proxy/local_services/record.h"

namespace gatehouse::local_services {

LocalServices::LocalServices(env::Executor& executor, rpc::CallTarget& members, net::Dialer& dialer,
                             env::CommandRunner& commands, Options options, const Metrics& metrics,
                             const log::Logger& logger)
    : options_(std::move(options)),
      context_{executor, dialer, commands, metrics, logger},
      records_(executor, members, options_.lease, metrics.registered, logger) {}

void LocalServices::declare(std::vector<Declaration> services, std::set<std::string> drained) {
  drained_ = std::move(drained);
  declared_.clear();
  for (Declaration& service : services) {
    std::string key = record_key(options_.prefix, options_.domain, service);
    declared_.emplace(std::move(key), std::move(service));
  }
  update();
}

void LocalServices::set_host_address(const std::string& address) {
  if (address == host_address_) return;
  host_address_ = address;
  update();
}

void LocalServices::update() {
  if (withdrawn_) return;
  for (auto instance = instances_.begin(); instance != instances_.end();) {
    if (declared_.contains(instance->first)) {
      ++instance;
      continue;
    }
    records_.erase(instance->first);
    instance = instances_.erase(instance);
  }
  for (const auto& [key, service] : declared_) {
    const std::string& host = service.address.empty() ? host_address_ : service.address;
    if (host.empty()) continue;
    std::unique_ptr<Instance>& instance = instances_[key];
    if (!instance || instance->service() != service || instance->host() != host) {
      instance.reset();
      instance =
          std::make_unique<Instance>(context_, service, host, [this, key = key] { publish(key); });
    }
    const bool drained = drained_.contains(service.id());
    if (drained && !instance->drained()) records_.erase_inherited(key, record_value(service, host));
    instance->set_drained(drained);
    publish(key);
  }
}

// The record stays as it is until the first check has passed, or enough have failed.
void LocalServices::publish(const std::string& key) {
  if (withdrawn_) return;
  const Instance& instance = *instances_.at(key);
  if (instance.drained() || instance.state() == Health::State::kUnhealthy) {
    records_.erase(key);
  } else if (instance.state() == Health::State::kHealthy) {
    records_.set(key, record_value(instance.service(), instance.host()));
  }
}

void LocalServices::withdraw(UniqueFunction<void()> done) {
  withdrawn_ = true;
  records_.withdraw(std::move(done));
}

void LocalServices::describe(debug::Part& part) const {
  for (const auto& [key, instance] : instances_) {
    instance->describe(part);
    part.add("registered", records_.written(key));
  }
}

}  // namespace gatehouse::local_services
