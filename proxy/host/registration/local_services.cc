#include "proxy/host/registration/local_services.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/base/version.h"
#include "common/codec/crc32c.h"

namespace gatehouse::agent {
namespace {

using State = Facts::State;

constexpr uint64_t kLeftoverPollMs = 400;

std::string id_prefix(const std::string& group) { return group.empty() ? "" : group + ':'; }

}  // namespace

LocalServices::LocalServices(env::Executor& executor, rpc::CallTarget& members, net::Dialer& dialer,
                             env::CommandRunner& commands, Options options, const Metrics& metrics,
                             const log::Logger& logger, CheckSupport support)
    : options_(std::move(options)),
      context_{{executor, dialer, commands, std::move(support)}, metrics, logger},
      members_(members),
      survey_(executor, members, dialer, keys_,
              {std::bind_front(&LocalServices::concerns_this_host, this),
               [this](const std::string& key) { return instance_at(key) != nullptr; },
               std::bind_front(&LocalServices::on_surveyed, this)}),
      records_(
          executor, members, options_.lease, metrics.registered, logger, &presence_,
          {std::bind_front(&LocalServices::on_taken, this),
           std::bind_front(&LocalServices::on_written, this),
           [this](const std::string& key) { return has_marker(key) ? keys_.marker_key(key) : ""; },
           [this] { check_fence(); }}),
      statuses_(
          executor, members,
          {.ttl_s = options_.lease.ttl_s, .linger_s = options_.lease.linger_s, .optional = true},
          metrics.unavailable, logger) {
  if (options_.always_observe) observe_hosts();
  if (!options_.tracks_lost_hosts) retry_presence();
}

// ---- what is declared

void LocalServices::declare(std::vector<Declaration> services, Drains drained) {
  if (retired_) return;
  has_declarations_ = true;
  drained_ = std::move(drained);
  std::map<std::string, LocalInstance> former = std::exchange(instances_, {});
  for (Declaration& service : services) {
    const std::string key = record_key(options_.prefix, options_.domain, service);
    instances_.insert(former.extract(key));
    set_service(instances_[key], std::move(service));
  }
  for (auto& [key, instance] : former) retire(instance);
  update();
}

void LocalServices::change(const ServiceChange& change) {
  using Kind = ServiceChange::Kind;
  if (retired_) return;
  const std::string key = record_key(options_.prefix, options_.domain, change.service);
  if (change.kind == Kind::kAdd) set_service(instances_[key], change.service);
  if (change.kind == Kind::kDrain) drained_[change.service.id()] = change.reason;
  if (change.kind == Kind::kResume || change.kind == Kind::kRemove) {
    drained_.erase(change.service.id());
  }
  const auto instance = instances_.find(key);
  if (instance == instances_.end()) return;
  if (change.kind == Kind::kRemove) {
    retire(instances_.extract(instance).mapped());
  } else {
    update(key, instance->second);
    reconcile(instance->second);
  }
  publish_host();
}

void LocalServices::set_service(LocalInstance& instance, Declaration service) {
  if (instance.checks && instance.service.owner != service.owner) {
    statuses_.erase(status_key(instance, instance.key));
  }
  instance.service = std::move(service);
}

// It is no longer among `instances_`.
void LocalServices::retire(LocalInstance& instance) {
  reconcile(instance, {.state = State::kRemoved});
  for (const Read& read : reads_for(instance, {.state = State::kRemoved})) survey_.forget(read);
}

void LocalServices::set_host_address(const std::string& address) {
  if (std::exchange(host_address_, address) == address || retired_) return;
  remote_drain_.reset();
  update();
}

void LocalServices::update() {
  for (auto& [plain_key, instance] : instances_) update(plain_key, instance);
  if (!instances_.empty() && !host_address_.empty()) inherited_.clear();
  reconcile_all();
  publish_host();
}

void LocalServices::update(const std::string& plain_key, LocalInstance& instance) {
  const Declaration& service = instance.service;
  const std::string& host = service.address.empty() ? host_address_ : service.address;
  const bool changed =
      !instance.checks || instance.checks->service() != service || instance.host != host;
  if (changed && (!host.empty() || instance.host.empty())) {
    instance.host = *addresses_.insert(host).first;
    instance.keys = instance_keys(plain_key, service, host);
    instance.plain_status = status_key(instance, plain_key);
    if (instance.used_keys.insert(plain_key).second) instance.key = plain_key;
    // After an upgrade, the adopted lease shows which name the previous process used.
    for (const std::string& key : {instance.keys.full, instance.keys.with_address}) {
      if (!instance.inherits || instances_.contains(key) || !records_.written(key)) continue;
      instance.key = *instance.used_keys.insert(key).first;
    }
    instance.checks.reset();  // first, because it removes its metrics
    instance.checks = std::make_unique<Instance>(context_, service, host, inherited_,
                                                 [this, own = &instance] { reconcile(*own); });
  }
  follow_remote_drain();
  const std::optional<std::string> drain = drain_of(drained_, service);
  instance.checks->set_drain(drain ? drain : remote_reason());
  if (!audit_timer_.armed()) audit_timer_.arm(ttl_ms_);
}

void LocalServices::set_leaving(const std::string& id, bool leaving) {
  for (auto& [key, instance] : instances_) {
    if (id != kWholeHost && id != instance.service.id()) continue;
    instance.leaving = leaving;
    reconcile(instance);
  }
}

// ---- reconciling

void LocalServices::on_reconnected() {
  records_.reconcile();
  statuses_.reconcile();
  for (auto& [keep_s, lease] : markers_) lease.reconcile();
  // These are read again only when an instance needs them.
  for (const auto& [key, instance] : instances_) survey_.forget({instance.keys.directory, true});
  audit(Read::Repeat::kAfterReconnect);
}

void LocalServices::audit(Read::Repeat least) {
  addresses_.clear();
  for (const auto& [key, instance] : instances_) {
    addresses_.insert(instance.host);
    if (retired_ || instance.host.empty()) continue;
    for (const Read& read : reads_for(instance, gather(instance, {}))) {
      survey_.result(read, key, /*again=*/read.repeat >= least);
    }
  }
  reconcile_all();
}

void LocalServices::reconcile_all() {
  if (!audit_timer_.armed() && !instances_.empty()) audit_timer_.arm(ttl_ms_);
  reconcile_former();
  for (auto& [key, instance] : instances_) reconcile(instance);
}

void LocalServices::on_surveyed(const std::set<std::string>& readers) {
  if (readers.contains(kWholeHost)) reconcile_former();
  for (const std::string& key : readers) {
    if (instances_.contains(key)) reconcile(instances_.at(key));
  }
  if (alive_key_.empty()) publish_host();
}

// `known` has the facts that only the caller has: a rival, or a state that overrides the checks.
void LocalServices::reconcile(LocalInstance& instance, const Facts& known) {
  if (retired_ || instance.host.empty()) return;
  Facts facts = gather(instance, known);
  if (const std::string key = choose_key(instance, facts); key != instance.key) {
    rename(instance, key, /*same_host=*/facts.rival && facts.rival->record.host == instance.host);
    facts = gather(instance, {.state = known.state});
    CHECK(choose_key(instance, facts) == key);
  }
  instance.surveyed = facts.surveyed;
  instance.awaits_leftover = false;
  for (const Step& step : steps_for(instance, facts)) carry_out(instance, step);
}

Facts LocalServices::gather(const LocalInstance& instance, Facts facts) {
  if (facts.state == State::kUnchecked) {
    if (instance.checks->state() == Health::State::kHealthy) facts.state = State::kHealthy;
    if (instance.checks->state() == Health::State::kUnhealthy) facts.state = State::kFailing;
    if (instance.leaving) facts.state = State::kRemoved;
    if (instance.checks->drained()) facts.state = State::kDrained;
  }
  facts.restarted = executor_.now_ms() < started_ms_ + options_.lease.lifetime_ms();
  if (host_drained()) {
    facts.drained_domain = service_key(options_.prefix, options_.domain, "");
  }
  facts.claimed = !records_.value(instance.key).empty();
  facts.acknowledged = records_.acknowledged(instance.key);
  const auto add = [&](const Finding& found) {
    const LocalInstance* const owner = instance_at(found.key);
    if (owner != nullptr && owner != &instance) return;
    Finding& fact = facts.findings.emplace_back(found);
    fact.ours = found.marker ? has_marker(found.key) : records_.is_own_lease(found.lease);
  };
  for (const Read& read : reads_for(instance, facts)) {
    const Survey::Found* const result = survey_.result(read, instance.keys.plain);
    facts.surveyed = facts.surveyed && result != nullptr;
    if (result == nullptr) continue;
    for (const auto& [key, found] : result->others) add(found);
    if (result->owned.empty()) continue;
    for (const std::string& key : possible_keys(instance)) {
      if (result->owned.contains(key)) add(result->owned.at(key));
    }
  }
  return facts;
}

void LocalServices::rename(LocalInstance& instance, const std::string& key, bool same_host) {
  instance.key = *instance.used_keys.insert(key).first;
  instance.refused = false;
  host_timer_.arm(0);
  if (key == instance.keys.plain) return;
  survey_.forget({instance.keys.plain, /*markers=*/false});  // an earlier read may say it is free
  LOG_WARN(context_.logger,
           key == instance.keys.full
               ? "another host has the same short name; registering under the full name"
           : same_host ? "another proxy of this host has the same instance name; adding the address"
                       : "another host has the same name; adding the address to the instance name",
           {"taken", instance.keys.plain}, {"key", key});
}

void LocalServices::carry_out(LocalInstance& instance, const Step& step) {
  const auto& [kind, key, value, keep_s] = step;
  switch (kind) {
    case Step::Kind::kPutRecord:
      return records_.set(key, value, /*claimed=*/key == instance.keys.plain);
    case Step::Kind::kSetMarker:
      return set_marker(key, value, keep_s);
    case Step::Kind::kPutStatus:
      return put_status(instance, status_key(instance, key));
    case Step::Kind::kDeleteRecord:
      if (key == instance.key) instance.refused = false;
      set_marker(key, "", 0);
      return records_.erase(key, /*even_without_lease=*/instance.checks->drained());
    case Step::Kind::kDeleteStatus:
      return statuses_.erase(status_key(instance, key));
    case Step::Kind::kDeleteLeftoverRecord:
      survey_.settle(key, /*marker=*/false);
      return records_.erase_inherited(key, value);
    case Step::Kind::kDeleteLeftoverMarker:
      survey_.settle(key, /*marker=*/true);
      return marker_lease(keep_s).erase_inherited(keys_.marker_key(key), value);
    case Step::Kind::kForgetMarker:
      return survey_.settle(key, /*marker=*/true);
    case Step::Kind::kAwaitLeftover:
      instance.awaits_leftover = true;
      if (!leftover_timer_.armed()) leftover_timer_.arm(kLeftoverPollMs);
      return;
    case Step::Kind::kProbe:
      return survey_.probe(key, instance.keys.plain);
  }
}

void LocalServices::set_marker(const std::string& key, const std::string& value, uint32_t keep_s) {
  for (auto& [seconds, lease] : markers_) {
    if (seconds != keep_s) lease.erase(keys_.marker_key(key));
  }
  if (keep_s != 0) marker_lease(keep_s).set(keys_.marker_key(key), value);
}

LeasedRecords& LocalServices::marker_lease(uint32_t keep_s) {
  // Frequent renewals keep what is left of the lease close to its TTL.
  const LeasedRecords::Options options{.ttl_s = keep_s + options_.lease.ttl_s,
                                       .linger_s = 0,
                                       .optional = true,
                                       .renewals_per_ttl = 10};
  const auto [lease, is_new] =
      markers_.try_emplace(keep_s, executor_, members_, options, metrics::Gauge(), context_.logger,
                           nullptr, LeasedRecords::Hooks{.check_fence = [this] { check_fence(); }});
  if (is_new && remote_drain_) lease->second.set_fence(remote_drain_->fence());
  return lease->second;
}

bool LocalServices::has_marker(const std::string& key) const {
  const auto has_it = [&](const auto& each) { return each.second.written(keys_.marker_key(key)); };
  return key.starts_with(keys_.records()) && std::ranges::any_of(markers_, has_it);
}

bool LocalServices::concerns_this_host(const Finding& found) const {
  return records_.is_own_lease(found.lease) || former_.contains(directory_of(found.key)) ||
         addresses_.contains(found.record.host);
}

void LocalServices::on_taken(const std::string& key, const std::string& value, bool lingering) {
  Facts::Rival rival{.lingering = lingering};
  if (!etcd::read_live_record(value, rival.record).ok()) return;
  reconcile(instances_.at(key), {.rival = rival});
}

void LocalServices::on_written(const std::string& key, bool accepted) {
  LocalInstance* const instance = instance_at(key);
  if (instance == nullptr || instance->key != key) return;
  instance->inherits = instance->inherits && !accepted;
  // Whatever has deleted the record may have deleted its marker, whose own audits are rare.
  const auto lease = markers_.find(instance->service.keep_s);
  if (accepted && lease != markers_.end() && has_marker(key)) lease->second.reconcile();
  if (std::exchange(instance->refused, !accepted) == accepted) host_timer_.arm(0);
  reconcile(*instance);
}

LocalInstance* LocalServices::instance_at(const std::string& key) {
  if (const auto plain = instances_.find(key); plain != instances_.end()) return &plain->second;
  const std::string directory = directory_of(key);
  for (auto each = instances_.lower_bound(directory);
       each != instances_.end() && each->first.starts_with(directory); ++each) {
    if (each->second.key == key) return &each->second;
  }
  return nullptr;
}

std::string LocalServices::status_key(const LocalInstance& instance, const std::string& key) const {
  return keys_.statuses() + keys_.path(key, instance.service.owner);
}

void LocalServices::put_status(const LocalInstance& instance, const std::string& key) {
  etcd::ServiceInstance status = instance.checks->status();
  const auto before = etcd::parse_status_record(statuses_.value(key));
  status.since = before && before->state == status.state ? before->since : etcd::utc_now();
  statuses_.set(key, etcd::service_status_value(status));
}

// ---- services that were removed while no process was running
//
// The previous process's host record lists them. It may be missing, or belong to another host name,
// so the copies of the services files are a second source.

bool LocalServices::read_former_host(const std::string& id) {
  bool answered = true;
  for (const std::string& key : {keys_.known() + id, keys_.lost() + id}) {
    const Survey::Found* const found = survey_.result({key, /*markers=*/false}, kWholeHost);
    answered = answered && found != nullptr;
    if (found == nullptr || !found->others.contains(key)) continue;
    const auto host = etcd::parse_host_record(key, found->others.at(key).value);
    survey_.settle(key, /*marker=*/false);
    if (!host) continue;
    for (const auto& [path, instance] : host->instances) {
      former_[keys_.record_key(path)].insert(instance.address);
    }
  }
  reconcile_former();
  return answered;
}

void LocalServices::reconcile_former() {
  if (retired_ || !has_declarations_ || host_address_.empty()) return;
  for (const Declaration& service : std::exchange(removed_, {})) {
    const std::string directory = service_key(options_.prefix, options_.domain, service.name);
    const std::string& host = service.address.empty() ? host_address_ : service.address;
    const auto listed = etcd::parse_live_record(record_value(service, host));
    if (listed) former_[directory].insert(listed->address);
    survey_.forget({directory, /*markers=*/true});  // an earlier result omits other addresses
  }
  std::erase_if(former_, [this](const auto& each) {
    const auto& [key, addresses] = each;
    if (is_declared(key)) return true;
    const Survey::Found* const found = survey_.result({key, /*markers=*/true}, kWholeHost);
    if (found == nullptr) return false;
    std::vector<Finding> markers;
    for (const auto& [place, marker] : found->others) {
      if (!is_declared(place)) markers.emplace_back(marker).ours = has_marker(place);
    }
    for (const Step& step : steps_for_former(addresses, markers)) {
      marker_lease(step.keep_s).erase_inherited(keys_.marker_key(step.key), step.value);
    }
    survey_.forget({key, /*markers=*/true});
    return true;
  });
}

bool LocalServices::is_declared(const std::string& key) const {
  const std::string directory = directory_of(key);
  if (instances_.contains(key)) return true;
  for (auto each = instances_.lower_bound(directory);
       each != instances_.end() && each->first.starts_with(directory); ++each) {
    if (key == each->second.keys.with_address || key == each->second.keys.full) return true;
  }
  return false;
}

// ---- a drain from another machine

// The tool finds a host by its record. Until the address is known, the drain of any host with this
// name holds the writes back.
void LocalServices::follow_remote_drain() {
  if (remote_drain_) return;
  const etcd::HostRecord host{
      .host_name = options_.host_name, .group = options_.group, .address = host_address_};
  remote_drain_.emplace(executor_, members_, keys_.drain_key(host), ttl_ms_ / 3, [this] {
    on_remote_drain();
    if (!retired_) update();
  });
  on_remote_drain();
}

void LocalServices::on_remote_drain() {
  CHECK(remote_drain_.has_value());
  records_.set_fence(remote_drain_->fence());
  for (auto& [keep_s, lease] : markers_) lease.set_fence(remote_drain_->fence());
  if (const std::optional<std::string> reason = remote_reason()) {
    LOG_WARN(context_.logger, "this host has been drained from another machine",
             {"reason", *reason},
             {"advice", "gatehousectl service resume --remote " + host_address_});
  }
}

void LocalServices::check_fence() {
  if (remote_drain_) remote_drain_->read();
}

// ---- the host's record

void LocalServices::set_certificate_expiry(int64_t unix_s) {
  if (std::exchange(certificate_expiry_s_, unix_s) != unix_s) publish_host();
}

void LocalServices::publish_host() {
  // Each change rewrites the whole record. This bounds what a script that adds 1,000 services
  // costs.
  constexpr size_t kHostBytesPerMs = 32;
  if (retired_ || !has_declarations_ || options_.retention_s == 0 || host_address_.empty()) return;
  const uint64_t now = executor_.now_ms();
  if (now < host_due_ms_) return host_timer_.arm(host_due_ms_ - now);
  // Cloned hosts can have the same name, and must not overwrite each other's records.
  const uint32_t suffix =
      codec::crc32c(options_.host_name + ' ' + host_address_ + ' ' + options_.installation);
  const std::string id =
      id_prefix(options_.group) + host_label(options_.host_name) + '@' + std::to_string(suffix);
  const bool registers = !instances_.empty() || !options_.group.empty();
  // After an upgrade, the previous process's markers are on the adopted leases.
  const bool first = alive_key_.empty() && !records_.written(keys_.alive() + id);
  if (first && (registers || options_.has_files) && !read_former_host(id)) return;
  const std::string key = registers ? keys_.alive() + id : "";
  if (registers) {
    follow_remote_drain();
    records_.set(key, presence_.set(host_record()));
    host_due_ms_ = now + presence_.bytes() / kHostBytesPerMs;
    observe_hosts();
  }
  if (key != alive_key_) records_.erase(std::exchange(alive_key_, key));
}

etcd::HostRecord LocalServices::host_record() const {
  etcd::HostRecord host{.host_name = options_.host_name,
                        .retention_s = options_.retention_s,
                        .group = options_.group,
                        .address = host_address_,
                        .release = std::string(kVersion),
                        .certificate_expiry_s = certificate_expiry_s_,
                        .drained = host_drained(),
                        .obeys_remote_drain = remote_drain_ && !remote_drain_->fence().empty()};
  if (std::optional<net::Address> metrics = options_.metrics_address) {
    if (metrics->host.empty() || metrics->host == "0.0.0.0" || metrics->host == "::") {
      metrics->host = host_address_;
    }
    host.metrics_url = (metrics->tls() ? "https://" : "http://") + metrics->to_string();
  }
  for (const auto& [key, instance] : instances_) {
    etcd::ServiceInstance& listed =
        host.instances[keys_.path(instance.key, instance.service.owner)] =
            instance.checks->summary(/*verdicts=*/false);
    if (!options_.group.empty() && instance.refused) listed.state = "refused";
    if (instance.checks->drained()) listed.state = "drained";
  }
  return host;
}

void LocalServices::observe_hosts() {
  if (lost_hosts_ || options_.retention_s == 0 || !options_.tracks_lost_hosts) return;
  const auto failing_services = [this] {
    std::set<std::string> names;
    for (const auto& [key, instance] : instances_) {
      if (instance.checks->state() != Health::State::kHealthy) names.insert(instance.service.name);
    }
    return names;
  };
  // A denied write costs a Raft entry, so it is repeated only while reads are allowed.
  lost_hosts_ = std::make_unique<LostHosts>(
      executor_, members_,
      LostHosts::Options{keys_, options_.domain, ttl_ms_, id_prefix(options_.group),
                         failing_services},
      context_.metrics, context_.logger, [this] { presence_.retry(executor_.now_ms()); });
}

void LocalServices::retry_presence() {
  presence_.retry(executor_.now_ms());
  presence_timer_.arm(ttl_ms_);
}

// ---- the end of the process

void LocalServices::withdraw(UniqueFunction<void()> done) {
  for (auto& [key, instance] : instances_) reconcile(instance, {.state = State::kStopping});
  retired_ = true;
  lost_hosts_.reset();
  auto pending = std::make_shared<std::pair<size_t, UniqueFunction<void()>>>(2 + markers_.size(),
                                                                             std::move(done));
  const auto finish = [pending] {
    if (--pending->first == 0) pending->second();
  };
  for (auto& [keep_s, lease] : markers_) lease.withdraw(finish);
  records_.withdraw(finish);
  statuses_.withdraw(finish);
}

std::string LocalServices::hand_over() {
  retired_ = true;
  lost_hosts_.reset();
  Handover handover{records_.hand_over(), statuses_.hand_over(), {}, inherited_};
  for (auto& [keep_s, lease] : markers_) handover.markers[keep_s] = lease.hand_over();
  for (const auto& [key, instance] : instances_) instance.checks->save(handover.verdicts);
  return handover.format();
}

void LocalServices::take_over(const std::string& state) {
  Handover handover = Handover::parse(state);
  records_.adopt(handover.records);
  statuses_.adopt(handover.statuses);
  for (const auto& [keep_s, lease] : handover.markers) {
    marker_lease(keep_s).adopt(lease, options_.lease.ttl_s);
  }
  inherited_ = std::move(handover.verdicts);
}

// ---- /debug/services

// A drain waits until its records are certainly gone.
bool LocalServices::may_be_registered(const LocalInstance& instance) const {
  const auto is_written = [this](const auto& key) {
    return records_.written(key) || has_marker(key);
  };
  const auto is_clearing = [](const auto& each) { return each.second.has_inherited(); };
  return !instance.surveyed || !former_.empty() ||
         std::ranges::any_of(instance.used_keys, is_written) || records_.has_inherited() ||
         std::ranges::any_of(markers_, is_clearing);
}

void LocalServices::describe(debug::Part& part) const {
  part.lift_limit();
  for (const auto& [plain_key, instance] : instances_) {
    const std::string& key = instance.key;
    instance.checks->describe(part);
    part.add("name", etcd::InstanceId::of_path(keys_.path(plain_key, "")).service);
    part.add("ttl", instance.service.ttl_s);
    const bool drained = instance.checks->drained();
    const std::string problem = records_.problem(key);
    const bool registered = drained ? may_be_registered(instance) : records_.confirmed(key);
    part.add("registered", registered && problem.empty());
    if (records_.verifying(key)) part.add("verifying", true);
    if (records_.overdue()) {
      part.add("host_error",
               "the proxy cannot renew its lease; unless the whole cluster is down, these services "
               "are no longer registered");
    } else if (!presence_.problem().empty()) {
      part.add("host_error", presence_.problem());
    }
    if (!problem.empty()) part.add("error", problem);
    std::string optional_key = status_key(instance, key);
    std::string unpublished = statuses_.problem(optional_key);
    if (unpublished.empty() && markers_.contains(instance.service.keep_s)) {
      optional_key = keys_.marker_key(key);
      unpublished = markers_.at(instance.service.keep_s).problem(optional_key);
    }
    if (!unpublished.empty()) part.add("status_error", optional_key.append(": ") + unpublished);
    if (remote_reason()) part.add("drained_as", host_address_);
    if (key != plain_key) part.add("key", key);
    if (drained) part.add("leftovers", instance.awaits_leftover || !instance.surveyed);
  }
}

}  // namespace gatehouse::agent
