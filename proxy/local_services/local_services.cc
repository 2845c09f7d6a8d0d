#include "proxy/local_services/local_services.h"

#include <algorithm>
#include <iomanip>
#include <sstream>
#include <utility>

#include "etcd/services/listing.h"
#include "proxy/local_services/record.h"

namespace gatehouse::local_services {
namespace {

// In the state that is handed over. An older release takes them for checks that it does not have.
constexpr char kRecordsEntry[] = "lease of records";
constexpr char kStatusesEntry[] = "lease of statuses";

}  // namespace

LocalServices::LocalServices(env::Executor& executor, rpc::CallTarget& members, net::Dialer& dialer,
                             env::CommandRunner& commands, Options options, const Metrics& metrics,
                             const log::Logger& logger, CheckSupport support)
    : options_(std::move(options)),
      context_{{executor, dialer, commands, std::move(support)}, metrics, logger},
      records_(executor, members, options_.lease, metrics.registered, logger),
      statuses_(
          executor, members,
          {.ttl_s = options_.lease.ttl_s, .linger_s = options_.lease.linger_s, .optional = true},
          metrics.unavailable, logger) {}

void LocalServices::declare(std::vector<Declaration> services, Drains drained) {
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
    statuses_.erase(status_key(instance->first));
    moved_.erase(instance->first);
    instance = instances_.erase(instance);
  }
  for (const auto& [key, service] : declared_) {
    const std::string& host = service.address.empty() ? host_address_ : service.address;
    if (host.empty()) continue;
    std::unique_ptr<Instance>& instance = instances_[key];
    if (!instance || instance->service() != service || instance->host() != host) {
      if (instance && instance->service().owner != service.owner) statuses_.erase(status_key(key));
      instance.reset();
      instance = std::make_unique<Instance>(context_, service, host, inherited_,
                                            [this, key = key] { publish(key); });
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
  if (!declared_.empty() && instances_.size() == declared_.size()) inherited_.clear();
}

// The record stays as it is until the first check has passed, or enough have failed.
void LocalServices::publish(const std::string& key) {
  if (withdrawn_) return;
  const Instance& instance = *instances_.at(key);
  if (instance.drained() || instance.state() == Health::State::kUnhealthy) {
    records_.erase(key_in_use(key));
    etcd::ServiceInstance status{.address = instance.address(),
                                 .state = "failing",
                                 .reason = instance.reason(),
                                 .tags = instance.service().tags};
    if (instance.drained()) {
      const std::string& reason = drained_.at(instance.service().id());
      status.state = "drained";
      status.reason = reason.empty() ? "drained by an operator" : reason;
    }
    statuses_.set(status_key(key), etcd::service_status_value(status));
  } else if (instance.state() == Health::State::kHealthy) {
    LeasedRecords::OnTaken taken;
    if (!instance.service().owner.empty() && !moved_.contains(key)) {
      taken = [this, key](const std::string& value) { on_taken(key, value); };
    }
    records_.set(key_in_use(key), record_value(instance.service(), instance.host()),
                 std::move(taken));
    statuses_.erase(status_key(key));
  }
}

std::string LocalServices::status_key(const std::string& key) const {
  return etcd::service_status_key(options_.prefix, key_in_use(key),
                                  instances_.at(key)->service().owner);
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
  struct Pending {
    int left;
    UniqueFunction<void()> done;
  };
  const auto finish = [pending = std::make_shared<Pending>(Pending{2, std::move(done)})] {
    if (--pending->left == 0) pending->done();
  };
  records_.withdraw(finish);
  statuses_.withdraw(finish);
}

void LocalServices::reconcile() {
  records_.reconcile();
  statuses_.reconcile();
}

// One line for each check: its key and its failure, both quoted. A passing check has "".
// The leases have lines of the same form.
std::string LocalServices::hand_over() {
  withdrawn_ = true;
  std::ostringstream state;
  state << std::quoted(kRecordsEntry) << ' ' << std::quoted(records_.save()) << '\n';
  state << std::quoted(kStatusesEntry) << ' ' << std::quoted(statuses_.save()) << '\n';
  records_.abandon();
  statuses_.abandon();
  Verdicts verdicts = inherited_;
  for (const auto& [key, instance] : instances_) instance->save(verdicts);
  for (const auto& [key, verdict] : verdicts) {
    state << std::quoted(key) << ' ' << std::quoted(verdict.message()) << '\n';
  }
  return state.str();
}

void LocalServices::take_over(const std::string& state) {
  std::istringstream lines(state);
  for (std::string key, text; lines >> std::quoted(key) >> std::quoted(text);) {
    if (key == kRecordsEntry) {
      records_.adopt(text);
    } else if (key == kStatusesEntry) {
      statuses_.adopt(text);
    } else {
      inherited_[key] = text.empty() ? Status() : unavailable(text);
    }
  }
}

void LocalServices::describe(debug::Part& part) const {
  for (const auto& [key, instance] : instances_) {
    instance->describe(part);
    const std::string problem = records_.problem(key_in_use(key));
    part.add("registered", records_.written(key_in_use(key)) && problem.empty());
    if (!problem.empty()) part.add("error", problem);
    const std::string unpublished = statuses_.problem(status_key(key));
    if (!unpublished.empty()) part.add("status_error", status_key(key) + ": " + unpublished);
    if (moved_.contains(key)) part.add("key", key_in_use(key));
  }
}

}  // namespace gatehouse::local_services
