#include "proxy/agent/registration/local_services.h"

#include <algorithm>
#include <iomanip>
#include <sstream>
#include <utility>

#include "common/base/ascii.h"
#include "common/base/version.h"
#include "common/codec/crc32c.h"
#include "etcd/client/requests.h"
#include "etcd/services/live_record.h"
#include "proxy/agent/declarations/record.h"
#include "proxy/agent/registration/host_presence.h"
#include "proxy/agent/registration/lost_hosts.h"

namespace gatehouse::agent {
namespace {

// In the state that is handed over. An older release takes them for checks that it does not have.
constexpr char kRecordsEntry[] = "lease of records";
constexpr char kStatusesEntry[] = "lease of statuses";
constexpr std::string_view kMarkersEntry = "lease of markers ";  // and their time

std::string id_prefix(const std::string& group) { return group.empty() ? "" : group + ':'; }

std::string directory_of(const std::string& key) { return key.substr(0, key.rfind('/') + 1); }

}  // namespace

LocalServices::LocalServices(env::Executor& executor, rpc::CallTarget& members, net::Dialer& dialer,
                             env::CommandRunner& commands, Options options, const Metrics& metrics,
                             const log::Logger& logger, CheckSupport support)
    : options_(std::move(options)),
      context_{{executor, dialer, commands, std::move(support)}, metrics, logger},
      members_(members),
      presence_(std::make_unique<HostPresence>(keys_, options_.lease.ttl_s * 1000, logger)),
      records_(executor, members, options_.lease, metrics.registered, logger, presence_.get()),
      statuses_(
          executor, members,
          {.ttl_s = options_.lease.ttl_s, .linger_s = options_.lease.linger_s, .optional = true},
          metrics.unavailable, logger) {
  records_.observe(std::bind_front(&LocalServices::on_written, this));
  records_.set_companion([this](const std::string& record) {
    const bool marked = record.starts_with(keys_.records()) && markers_.written(record);
    return marked ? keys_.marker_key(record) : "";
  });
  presence_->on_former_instance = [this](const std::string& path, const std::string& address) {
    const std::string record = keys_.record_key(path);
    if (!instances_.contains(record) && !records_.written(record)) markers_.read(record, address);
  };
  if (options_.always_observe) observe_hosts();
  if (!options_.tracks_lost_hosts) retry_presence();
}

LocalServices::~LocalServices() = default;

void LocalServices::observe_hosts() {
  if (lost_hosts_ || options_.retention_s == 0 || !options_.tracks_lost_hosts) return;
  const auto ttl_ms = static_cast<uint64_t>(options_.lease.ttl_s) * 1000;
  // A denied write costs a Raft entry, so it is repeated only while reads are allowed.
  lost_hosts_ = std::make_unique<LostHosts>(
      context_.executor, members_,
      LostHosts::Options{keys_, options_.domain, ttl_ms, id_prefix(options_.group),
                         [this] { return failing_services(); }},
      context_.metrics, context_.logger, [this] { presence_->retry(context_.executor.now_ms()); });
}

void LocalServices::retry_presence() {
  presence_->retry(context_.executor.now_ms());
  presence_timer_.arm(static_cast<uint64_t>(options_.lease.ttl_s) * 1000);
}

void LocalServices::declare(std::vector<Declaration> services, Drains drained) {
  drained_ = std::move(drained);
  const bool first = !std::exchange(has_declarations_, true);
  declared_.clear();
  for (Declaration& service : services) {
    std::string key = record_key(options_.prefix, options_.domain, service);
    declared_.emplace(std::move(key), std::move(service));
  }
  if (first) read_former_host();
  update();
}

void LocalServices::set_host_address(const std::string& address) {
  if (address == host_address_) return;
  host_address_ = address;
  if (has_declarations_) read_former_host();
  update();
}

void LocalServices::update() {
  if (withdrawn_) return;
  for (auto instance = instances_.begin(); instance != instances_.end();) {
    if (declared_.contains(instance->first)) {
      ++instance;
      continue;
    }
    erase_record(key_in_use(instance->first));
    statuses_.erase(status_key(instance->first));
    erase_strays(instance->first);
    unmarked_.erase(instance->first);
    moved_.erase(instance->first);
    judged_.erase(instance->first);
    instance = instances_.erase(instance);
  }
  for (const auto& [key, service] : declared_) {
    const std::string& host = service.address.empty() ? host_address_ : service.address;
    if (host.empty()) continue;
    std::unique_ptr<Instance>& instance = instances_[key];
    if (!instance || instance->service() != service || instance->host() != host) {
      if (instance && instance->service().owner != service.owner) statuses_.erase(status_key(key));
      if (!instance && service.keep_s != 0) search_markers(service, host);
      instance.reset();
      instance = std::make_unique<Instance>(context_, service, host, inherited_,
                                            [this, key = key] { publish(key); });
      read_markers(key);
    }
    // After an upgrade, the adopted lease shows which name the previous process used.
    if (!judged_.contains(key) && records_.written(clone_key(key))) {
      moved_.try_emplace(key, clone_key(key));
    }
    const bool drained = drain_of(service) != nullptr;
    if (drained && !instance->drained()) erase_inherited(key);
    instance->set_drained(drained);
    publish(key);
  }
  if (!host_address_.empty()) {
    for (const Declaration& service : std::exchange(removed_, {})) {
      search_markers(service, service.address.empty() ? host_address_ : service.address);
    }
  }
  if (!declared_.empty() && instances_.size() == declared_.size()) inherited_.clear();
  publish_host();
  search_leftovers();
}

void LocalServices::search_leftovers() {
  std::set<std::string> prefixes;
  for (const auto& [key, instance] : instances_) {
    if (instance->drained()) prefixes.insert(directory_of(key));
  }
  if (drained_.contains(kWholeHost) || prefixes.size() > kMaxOperations) {
    prefixes = {service_key(options_.prefix, options_.domain, "")};
  }
  leftovers_.search(prefixes);
}

// Only its lease proves that a record is ours to delete. Another one that leads to a drained
// address may belong to a running proxy, so the drain only waits for it.
bool LocalServices::inspect_leftover(const mvccpb::KeyValue& record) {
  const auto declared = instances_.find(record.key());
  if (withdrawn_ || (declared != instances_.end() && !declared->second->drained())) return false;
  etcd::LiveRecord live;
  if (!etcd::read_live_record(record.value(), live).ok()) return false;
  const bool whole_host = drained_.contains(kWholeHost);
  const bool leads_here = std::ranges::any_of(instances_, [&](const auto& each) {
    const Instance& instance = *each.second;
    return instance.drained() && instance.host() == live.host &&
           (whole_host || (instance.service().port == live.port &&
                           directory_of(each.first) == directory_of(record.key())));
  });
  if (!records_.is_own_lease(record.lease())) return leads_here;
  if (!leads_here && !whole_host && declared == instances_.end()) return false;
  markers_.erase_inherited(record.key(), record.value());
  records_.erase_inherited(record.key(), record.value());
  return true;
}

const std::string* LocalServices::drain_of(const Declaration& service) const {
  auto drain = drained_.find(service.id());
  if (drain == drained_.end()) drain = drained_.find(kWholeHost);
  return drain == drained_.end() ? nullptr : &drain->second;
}

void LocalServices::erase_inherited(const std::string& key) {
  const Instance& instance = *instances_.at(key);
  const std::string value = record_value(instance.service(), instance.host());
  records_.erase_inherited(key, value);
  if (instance.service().owner.empty()) return;
  records_.erase_inherited(qualified_key(instance.service()), value);
}

void LocalServices::set_certificate_expiry(int64_t unix_s) {
  if (std::exchange(certificate_expiry_s_, unix_s) != unix_s) publish_host();
}

std::set<std::string> LocalServices::failing_services() const {
  std::set<std::string> names;
  for (const auto& [key, instance] : instances_) {
    if (instance->state() != Health::State::kHealthy) names.insert(instance->service().name);
  }
  return names;
}

// Cloned hosts can have the same name, and must not overwrite each other's records.
std::string LocalServices::host_id() const {
  return id_prefix(options_.group) + host_label(options_.host_name) + '@' +
         std::to_string(
             codec::crc32c(options_.host_name + ' ' + host_address_ + ' ' + options_.installation));
}

etcd::HostRecord LocalServices::host_record() const {
  etcd::HostRecord host{.host_name = options_.host_name,
                        .retention_s = options_.retention_s,
                        .group = options_.group,
                        .address = host_address_,
                        .release = std::string(kVersion),
                        .certificate_expiry_s = certificate_expiry_s_,
                        .drained = drained_.contains(kWholeHost)};
  if (std::optional<net::Address> metrics = options_.metrics_address) {
    if (metrics->host.empty() || metrics->host == "0.0.0.0" || metrics->host == "::") {
      metrics->host = host_address_;
    }
    host.metrics_url = (metrics->tls() ? "https://" : "http://") + metrics->to_string();
  }
  for (const auto& [key, instance] : instances_) {
    etcd::ServiceInstance& listed = host.instances[path(key)] =
        instance->summary(/*verdicts=*/false);
    if (!options_.group.empty() && refused_.contains(key_in_use(key))) listed.state = "refused";
    if (instance->drained()) listed.state = "drained";
  }
  return host;
}

void LocalServices::publish_host() {
  // Each change rewrites the whole record. This bounds what a script that adds 1,000 services
  // costs.
  constexpr size_t kHostBytesPerMs = 32;
  if (withdrawn_ || options_.retention_s == 0 || host_address_.empty()) return;
  const uint64_t now = context_.executor.now_ms();
  if (now < host_due_ms_) return host_timer_.arm(host_due_ms_ - now);
  std::string key;
  if (!instances_.empty() || (has_declarations_ && !options_.group.empty())) {
    key = keys_.alive() + host_id();
    records_.set(key, presence_->set(host_record()));
    host_due_ms_ = now + presence_->bytes() / kHostBytesPerMs;
    observe_hosts();
  }
  if (key != alive_key_) records_.erase(std::exchange(alive_key_, key));
}

// The record stays as it is until the first check has passed, or enough have failed.
void LocalServices::publish(const std::string& key) {
  if (withdrawn_) return;
  const Instance& instance = *instances_.at(key);
  if (instance.drained() || instance.state() == Health::State::kUnhealthy) {
    // A process that crashed has left its record, which would stay in rotation until it expires.
    if (judged_.insert(key).second && !instance.drained()) erase_inherited(key);
    erase_record(key_in_use(key));
    erase_strays(key);
    unmarked_.erase(key);
    publish_status(key);
  } else if (instance.state() == Health::State::kHealthy) {
    // The name of a kept instance is not free, although it has no record.
    if (instance.service().keep_s != 0 && !moved_.contains(key) && !unmarked_.contains(key) &&
        records_.value(key).empty()) {
      return markers_.read(key, key);
    }
    judged_.insert(key);
    LeasedRecords::OnTaken taken;
    if (!moved_.contains(key)) taken = std::bind_front(&LocalServices::on_taken, this, key);
    records_.set(key_in_use(key), record_value(instance.service(), instance.host()),
                 std::move(taken));
    mark(key);
    statuses_.erase(status_key(key));
  }
}

void LocalServices::publish_status(const std::string& key) {
  const Instance& instance = *instances_.at(key);
  etcd::ServiceInstance status = instance.summary(/*verdicts=*/true);
  status.state = "failing";
  status.reason = instance.reason();
  if (instance.drained()) {
    const std::string& reason = *drain_of(instance.service());
    status.state = "drained";
    status.reason = reason.empty() ? "drained by an operator" : reason;
  }
  const auto before = etcd::parse_status_record(statuses_.value(status_key(key)));
  status.since = before && before->state == status.state ? before->since : etcd::utc_now();
  statuses_.set(status_key(key), etcd::service_status_value(status));
}

std::set<std::string> LocalServices::possible_keys(const std::string& key) const {
  const Declaration& service = instances_.at(key)->service();
  return {key, clone_key(key), service.owner.empty() ? key : qualified_key(service)};
}

void LocalServices::read_markers(const std::string& key) {
  for (const std::string& record : possible_keys(key)) markers_.read(record, key);
}

// Other hosts learn of their former services when they replace their record. This one writes none.
void LocalServices::read_former_host() {
  if (withdrawn_ || !options_.has_files || options_.retention_s == 0 || host_address_.empty() ||
      !declared_.empty() || !options_.group.empty()) {
    return;
  }
  markers_.read_host(keys_.known() + host_id());
  markers_.read_host(keys_.lost() + host_id());
}

// The previous process may have had another host or instance name.
void LocalServices::search_markers(const Declaration& service, const std::string& host) {
  const auto instance = etcd::parse_live_record(record_value(service, host));
  if (!instance) return;
  markers_.search(service_key(options_.prefix, options_.domain, service.name), instance->address);
}

void LocalServices::on_marker(const std::string& record, const std::string& origin,
                              const std::string& value) {
  if (origin.empty()) return presence_->on_replaced(record, value);
  const auto instance = instances_.find(origin);
  if (instance == instances_.end()) {
    const auto former = etcd::parse_live_record(value);
    const auto is_in_use = [&](const auto& each) { return each.second == record; };
    // After an upgrade, an adopted marker may be seen before its instance has a name.
    if (!former || former->address != origin || instances_.contains(record) ||
        markers_.written(record) || std::ranges::any_of(moved_, is_in_use))
      return;
    return markers_.erase_inherited(record, value);
  }
  etcd::LiveRecord marker;
  const bool valid = etcd::read_live_record(value, marker).ok();
  if (valid && marker.host == instance->second->host()) {
    strays_[origin][record] = value;
  } else if (valid && record == origin && instance->second->service().keep_s != 0 &&
             !moved_.contains(origin) && records_.value(origin).empty()) {
    statuses_.erase(status_key(origin));
    on_taken(origin, value, /*lingering=*/false);
  }
  if (record == origin) unmarked_.insert(origin);
  publish(origin);
}

// The marker follows the record, whose key may turn out to belong to another host.
void LocalServices::mark(const std::string& key) {
  const std::string& record = key_in_use(key);
  const uint32_t keep_s = instances_.at(key)->service().keep_s;
  if (keep_s == 0) markers_.erase(record);
  if (!records_.current(record)) return;
  if (keep_s != 0 && strays_.contains(key)) strays_.at(key).erase(record);  // it is overwritten
  erase_strays(key);
  markers_.set(record, records_.value(record), keep_s);
}

void LocalServices::erase_strays(const std::string& key) {
  const auto strays = strays_.extract(key);
  if (!strays) return;
  for (const auto& [record, value] : strays.mapped()) markers_.erase_inherited(record, value);
}

void LocalServices::erase_record(const std::string& record) {
  markers_.erase(record);
  records_.erase(record);
  refused_.erase(record);
}

void LocalServices::on_written(const std::string& record, bool accepted) {
  if (withdrawn_) return;
  auto instance = instances_.find(record);
  if (instance == instances_.end()) {
    const auto moved =
        std::ranges::find_if(moved_, [&](const auto& each) { return each.second == record; });
    if (moved == moved_.end()) return;
    instance = instances_.find(moved->first);
  }
  if (accepted) mark(instance->first);
  if (accepted ? refused_.erase(record) > 0 : refused_.insert(record).second) publish_host();
}

std::string LocalServices::status_key(const std::string& key) const {
  return keys_.statuses() + path(key);
}

std::string LocalServices::path(const std::string& key) const {
  return keys_.path(key_in_use(key), instances_.at(key)->service().owner);
}

void LocalServices::on_taken(const std::string& key, const std::string& value, bool lingering) {
  const Instance& instance = *instances_.at(key);
  const std::string& owner = instance.service().owner;
  etcd::LiveRecord holder;
  if (!etcd::read_live_record(value, holder).ok()) return;
  if (!owner.empty() && !holder.owner.empty() && holder.owner != owner) {
    moved_[key] = qualified_key(instance.service());
    LOG_WARN(context_.logger,
             "another host has the same short name; registering under the full name",
             {"taken", key}, {"key", moved_[key]});
  } else if (holder.host != instance.host() && !lingering) {
    moved_[key] = clone_key(key);
    LOG_WARN(context_.logger,
             "another host has the same name; adding the address to the instance name",
             {"taken", key}, {"key", moved_[key]});
    reclaimable_.insert(key);
    reclaim_timer_.arm(options_.lease.lifetime_ms());
  } else {
    return;
  }
  erase_record(key);
  publish(key);
  publish_host();
}

void LocalServices::reclaim_names() {
  if (reclaimable_.empty()) return;
  etcdserverpb::TxnRequest request;
  while (!reclaimable_.empty() && request.success_size() < kMaxOperations) {
    const std::string key = reclaimable_.extract(reclaimable_.begin()).value();
    const bool may_be_kept = declared_.contains(key) && declared_.at(key).keep_s != 0;
    client::then_get(request, key);
    client::then_get(request, may_be_kept ? keys_.marker_key(key) : key);
  }
  const auto done = [this, request](const Status&, const etcdserverpb::TxnResponse& holders) {
    const auto is_held = [&](int i) {
      return !holders.responses(i).response_range().kvs().empty();
    };
    for (int i = 0; i + 1 < std::min(holders.responses_size(), request.success_size()); i += 2) {
      const std::string& key = request.success(i).request_range().key();
      if (is_held(i) || is_held(i + 1) || withdrawn_ || !moved_.contains(key) ||
          !records_.confirmed(moved_.at(key)) ||
          instances_.at(key)->state() != Health::State::kHealthy || instances_.at(key)->drained()) {
        continue;
      }
      unmarked_.insert(key);
      const std::string former = moved_.extract(key).mapped();
      publish(key);
      erase_record(former);
      publish_host();
    }
    reclaim_names();
  };
  reclaim_caller_.call(client::kTxn, request, done);
}

// "debian-10-0-0-2". If the label is too long, the name is cut rather than the address.
std::string LocalServices::clone_key(const std::string& key) const {
  constexpr size_t kLabelBytes = 63;
  const Instance& instance = *instances_.at(key);
  std::string suffix = '-' + instance.host().substr(0, kLabelBytes - 2);
  std::ranges::replace(suffix, '.', '-');
  return directory_of(key) +
         host_label(instance.service().instance.substr(0, kLabelBytes - suffix.size()) + suffix);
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
  while (!withdrawn_ && !strays_.empty()) erase_strays(std::string(strays_.begin()->first));
  withdrawn_ = true;
  lost_hosts_.reset();
  markers_.stop_reading();
  struct Pending {
    size_t left;
    UniqueFunction<void()> done;
  };
  const size_t leases = 2 + markers_.leases().size();
  const auto finish = [pending = std::make_shared<Pending>(Pending{leases, std::move(done)})] {
    if (--pending->left == 0) pending->done();
  };
  for (auto& [keep_s, lease] : markers_.leases()) lease.withdraw(finish);
  records_.withdraw(finish);
  statuses_.withdraw(finish);
}

void LocalServices::reconcile() {
  records_.reconcile();
  statuses_.reconcile();
  for (auto& [keep_s, lease] : markers_.leases()) lease.reconcile();
  if (withdrawn_) return;
  for (const auto& [key, instance] : instances_) read_markers(key);
}

// One line for each check: its key and its failure, both quoted. A passing check has "".
// The leases have lines of the same form.
std::string LocalServices::hand_over() {
  withdrawn_ = true;
  lost_hosts_.reset();
  markers_.stop_reading();
  std::ostringstream state;
  state << std::quoted(kRecordsEntry) << ' ' << std::quoted(records_.save()) << '\n';
  state << std::quoted(kStatusesEntry) << ' ' << std::quoted(statuses_.save()) << '\n';
  for (auto& [keep_s, lease] : markers_.leases()) {
    state << std::quoted(std::string(kMarkersEntry) + std::to_string(keep_s)) << ' '
          << std::quoted(lease.save()) << '\n';
    lease.abandon();
  }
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
    } else if (key.starts_with(kMarkersEntry)) {
      const auto keep_s = ascii::parse_integer<uint32_t>(key.substr(kMarkersEntry.size()));
      if (keep_s) markers_.lease_for(*keep_s).adopt(text, options_.lease.ttl_s);
    } else {
      inherited_[key] = text.empty() ? Status() : unavailable(text);
    }
  }
}

std::vector<Declaration> LocalServices::expired() const {
  std::vector<Declaration> services;
  for (const auto& [key, instance] : instances_) {
    if (!withdrawn_ && instance->expired()) services.push_back(instance->service());
  }
  return services;
}

void LocalServices::describe_name(debug::Part& part, const Declaration& service) const {
  const std::string key = record_key(options_.prefix, options_.domain, service);
  part.add("name", etcd::InstanceId::of_path(keys_.path(key, "")).service)
      .add("ttl", service.ttl_s);
}

void LocalServices::describe(debug::Part& part) const {
  part.lift_limit();
  // Until the host's address is known, a record from before a restart cannot be removed.
  for (const auto& [key, service] : declared_) {
    if (instances_.contains(key) || !part.item()) continue;
    const bool drained = drain_of(service) != nullptr;
    part.add("service", service.name).add("instance", service.instance).add("address", "");
    part.add("state", "unknown").add("drained", drained).add("for_ms", 0);
    part.add("last_check", "waiting for this host's address; see --services-address");
    part.add("registered", drained);
    describe_name(part, service);
  }
  for (const auto& [key, instance] : instances_) {
    instance->describe(part);
    const std::string problem = records_.problem(key_in_use(key));
    // A drain waits until the record is certainly gone, and a resume until it is certainly there.
    const std::string& record = key_in_use(key);
    const auto may_be_marked = [this](const std::string& each) { return markers_.written(each); };
    const bool registered = instance->drained()
                                ? records_.written(record) || records_.inherited(record) ||
                                      markers_.clearing() ||
                                      std::ranges::any_of(possible_keys(key), may_be_marked)
                                : records_.confirmed(record);
    describe_name(part, instance->service());
    part.add("registered", registered && problem.empty());
    if (records_.verifying(record)) part.add("verifying", true);
    if (records_.overdue()) {
      part.add("host_error",
               "the proxy cannot renew its lease; unless the whole cluster is down, these services "
               "are no longer registered");
    } else if (!presence_->problem().empty()) {
      part.add("host_error", presence_->problem());
    }
    if (!problem.empty()) part.add("error", problem);
    const std::string unpublished = statuses_.problem(status_key(key));
    if (!unpublished.empty()) part.add("status_error", status_key(key) + ": " + unpublished);
    if (const std::string unmarked = markers_.problem(record);
        !unmarked.empty() && unpublished.empty()) {
      part.add("status_error", keys_.marker_key(record) + ": " + unmarked);
    }
    if (moved_.contains(key)) part.add("key", key_in_use(key));
    if (instance->drained()) part.add("leftovers", leftovers_.may_remain());
  }
}

}  // namespace gatehouse::agent
