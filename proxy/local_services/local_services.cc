#include "proxy/local_services/local_services.h"

#include <algorithm>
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
    records_.erase(key_in_use(instance->first));
    moved_.erase(instance->first);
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
    if (drained && !instance->drained()) {
      records_.erase_inherited(key, record_value(service, host));
      if (!service.owner.empty()) {
        records_.erase_inherited(qualified_key(service), record_value(service, host));
      }
    }
    instance->set_drained(drained);
    publish(key);
  }
}

// The record stays as it is until the first check has passed, or enough have failed.
void LocalServices::publish(const std::string& key) {
  if (withdrawn_) return;
  const Instance& instance = *instances_.at(key);
  if (instance.drained() || instance.state() == Health::State::kUnhealthy) {
    records_.erase(key_in_use(key));
  } else if (instance.state() == Health::State::kHealthy) {
    LeasedRecords::OnTaken taken;
    if (!instance.service().owner.empty() && !moved_.contains(key)) {
      taken = [this, key](const std::string& value) { on_taken(key, value); };
    }
    records_.set(key_in_use(key), record_value(instance.service(), instance.host()),
                 std::move(taken));
  }
}

void LocalServices::on_taken(const std::string& key, const std::string& value) {
  const Declaration& service = instances_.at(key)->service();
  if (service.owner.empty() || !has_other_owner(value, service.owner)) return;
  moved_[key] = qualified_key(service);
  LOG_WARN(context_.logger, "another host has the same short name; registering under the full name",
           {"taken", key}, {"key", moved_[key]});
  records_.erase(key);
  publish(key);
}

std::string LocalServices::qualified_key(const Declaration& service) const {
  std::string name = service.owner;
  std::replace(name.begin(), name.end(), '.', '-');
  return service_key(options_.prefix, options_.domain, service.name) + host_label(name);
}

const std::string& LocalServices::key_in_use(const std::string& key) const {
  const auto moved = moved_.find(key);
  return moved == moved_.end() ? key : moved->second;
}

void LocalServices::withdraw(UniqueFunction<void()> done) {
  withdrawn_ = true;
  records_.withdraw(std::move(done));
}

void LocalServices::describe(debug::Part& part) const {
  for (const auto& [key, instance] : instances_) {
    instance->describe(part);
    const std::string problem = records_.problem(key_in_use(key));
    part.add("registered", records_.written(key_in_use(key)) && problem.empty());
    if (!problem.empty()) part.add("error", problem);
    if (moved_.contains(key)) part.add("key", key_in_use(key));
  }
}

}  // namespace gatehouse::local_services
