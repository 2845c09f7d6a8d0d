#include "etcd/services/listing.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "common/base/ascii.h"
#include "common/base/check.h"
#include "common/base/trim.h"
#include "common/codec/json_writer.h"

namespace gatehouse::etcd {
namespace {

std::string canonical_name(std::string_view text) { return ascii::lower(trim(text, ".")); }

bool contains(const auto& list, std::string_view element) {
  return std::find(std::begin(list), std::end(list), element) != std::end(list);
}

std::string loss_reason(const HostRecord& host) {
  return "host " + host.host_name + " stopped renewing its lease; " +
         (host.lost_at.empty() ? "no proxy has recorded the time yet"
                               : "noticed at " + host.lost_at);
}

void write_host(codec::JsonWriter& json, const ListedHost& host) {
  const HostRecord& record = host.record;
  json.begin_object().field("name", record.host_name).field("address", record.address);
  json.field("group", record.group).field("release", record.release).field("state", host.state);
  if (!record.lost_at.empty()) json.field("lost_at", record.lost_at);
  if (record.certificate_expiry_s != 0)
    json.field("certificate_expiry", record.certificate_expiry_s);
  json.key("services").begin_array();
  for (const auto& [path, instance] : record.instances) {
    const InstanceId id = InstanceId::of_path(path);
    json.begin_object().field("service", id.service).field("instance", id.instance);
    json.field("address", instance.address).field("state", instance.state).end_object();
  }
  json.end_array().end_object();
}

}  // namespace

Status ServiceFilter::add(std::string_view name, std::string_view value) {
  if (name != "service" && name != "tag" && name != "state") {
    return invalid_argument("unknown parameter " + std::string(name) +
                            "; filter by service, tag or state");
  }
  if (value.empty()) return Status();
  if (name == "service") {
    services.push_back(canonical_name(value));
  } else if (name == "tag") {
    tags.emplace_back(value);
  } else {
    while (!value.empty()) {
      const std::string_view state = value.substr(0, value.find(','));
      if (state != "all" && !contains(kServiceStates, state)) {
        return invalid_argument(
            "state must be healthy, failing, drained, lost, unregistered or all");
      }
      states.emplace_back(state);
      value.remove_prefix(std::min(state.size() + 1, value.size()));
    }
  }
  return Status();
}

bool ServiceFilter::names(std::string_view state) const {
  return contains(states, state) || contains(states, "all");
}

bool ServiceFilter::matches(std::string_view service, const ServiceInstance& instance) const {
  if (!states.empty() && !names(instance.state)) return false;
  for (const std::string& tag : tags) {
    if (!contains(instance.tags, tag)) return false;
  }
  if (services.empty()) return true;
  const std::string name = canonical_name(service);
  const std::string suffix = '.' + canonical_name(domain);
  const size_t own_bytes = name.ends_with(suffix) ? name.size() - suffix.size() : 0;
  return std::any_of(services.begin(), services.end(), [&](const std::string& wanted) {
    return wanted.size() >= own_bytes && (name + '.').starts_with(wanted + '.');
  });
}

ServiceListing::ServiceListing(std::string prefix, ServiceFilter filter)
    : keys_(std::move(prefix)),
      filter_(std::move(filter)),
      step_(reads_hosts() ? Step::kHosts : Step::kRecords) {}

std::optional<std::string> ServiceListing::next_prefix() const {
  if (step_ == Step::kDone) return std::nullopt;
  if (step_ == Step::kHosts) return keys_.hosts();
  return step_ == Step::kRecords ? keys_.records() : keys_.statuses();
}

void ServiceListing::add(std::string_view key, std::string_view value) {
  const auto strip = [&key](const std::string& prefix) {
    if (!key.starts_with(prefix)) return false;
    key.remove_prefix(prefix.size());
    return true;
  };
  if (strip(keys_.records())) {
    if (const auto live = parse_live_record(value)) {
      published_[InstanceId::of_record(key, live->owner)] = *live;
    }
  } else if (strip(keys_.statuses())) {
    if (auto status = parse_status_record(value)) {
      if (!reads_hosts()) status->checks.clear();  // those of healthy instances would be missing
      published_.try_emplace(InstanceId::of_path(key), *std::move(status));
    }
  } else if (strip(keys_.alive())) {
    alive_.emplace(key);
  } else if (strip(keys_.known()) || strip(keys_.lost())) {
    if (auto host = parse_host_record(value)) hosts_.emplace(key, *std::move(host));
  }
}

Status ServiceListing::finish_prefix(const Status& read) {
  CHECK(step_ != Step::kDone);
  if (step_ == Step::kRecords) {
    step_ = Step::kStatuses;
    return read;
  }
  const bool hosts = step_ == Step::kHosts;
  if (hosts) {
    for (auto& [id, host] : hosts_) {
      if (!alive_.contains(id)) host.drop_drained();
    }
  }
  if (hosts_only_) {
    step_ = Step::kDone;
    return read;
  }
  if (!read.ok()) {
    const std::string earlier = incomplete_.ok() ? "" : incomplete_.message() + "; ";
    incomplete_ =
        read.with_context(earlier + (hosts ? "lost" : "failing and drained") +
                          " instances are not listed: cannot read the prefix " + *next_prefix());
    unlisted_.insert({"unregistered", hosts ? "lost" : "failing"});
    if (!hosts) unlisted_.insert("drained");
  }
  // Every open web page polls for lost instances, and usually there are none.
  const bool none_lost = std::all_of(hosts_.begin(), hosts_.end(),
                                     [&](const auto& host) { return alive_.contains(host.first); });
  const bool answered =
      read.ok() && none_lost && filter_.states == std::vector<std::string>{"lost"};
  step_ = hosts && !answered ? Step::kRecords : Step::kDone;
  return Status();
}

void ServiceListing::merge(const HostRecord& host, bool alive,
                           std::map<InstanceId, ServiceInstance>& all) const {
  for (const auto& [path, declared] : host.instances) {
    InstanceId id = InstanceId::of_path(path);
    // A clone gets a name of its own only when it is first healthy.
    if (alive && all.contains(id) && all.at(id).address != declared.address) {
      id.owner += ' ' + declared.address;
    }
    const auto [place, missing] = all.try_emplace(id, declared);
    ServiceInstance& instance = place->second;
    if (!missing && (!alive || instance.address != declared.address)) continue;
    instance.host_name = host.host_name;
    if (instance.checks.empty()) instance.checks = declared.checks;
    if (missing && alive) {
      instance.state = "unregistered";
      instance.reason = "its proxy has not published it; run gatehousectl service list on the host";
    } else if (missing) {
      instance.state = "lost";
      instance.reason = loss_reason(host);
      instance.lost_at = host.lost_at;
    }
    for (ServiceCheck& check : instance.checks) {
      if (check.state.empty()) check.state = instance.state == "healthy" ? "passing" : "unknown";
    }
  }
}

std::map<InstanceId, ServiceInstance> ServiceListing::instances() const {
  std::map<InstanceId, ServiceInstance> all = published_;
  // Live hosts come first: an instance that has moved to one of them is not lost.
  for (const bool alive : {true, false}) {
    for (const auto& [id, host] : hosts_) {
      if (alive_.contains(id) == alive) merge(host, alive, all);
    }
  }
  std::erase_if(all, [&](const auto& each) {
    return unlisted_.contains(each.second.state) ||
           !filter_.matches(each.first.service, each.second);
  });
  return all;
}

std::string ServiceListing::state_of(const std::string& path,
                                     const ServiceInstance& declared) const {
  const auto found = published_.find(InstanceId::of_path(path));
  if (found != published_.end() && found->second.address == declared.address) {
    return found->second.state;
  }
  return declared.state == "drained" ? "drained" : "unregistered";
}

std::vector<ListedHost> ServiceListing::hosts() const {
  std::vector<ListedHost> all;
  for (const auto& [id, record] : hosts_) {
    if (record.empty()) continue;
    ListedHost& host = all.emplace_back(ListedHost{record, "lost"});
    std::set<std::string> states;
    for (auto& [path, instance] : host.record.instances) {
      instance.state = alive_.contains(id) ? state_of(path, instance) : "lost";
      states.insert(instance.state);
    }
    if (!alive_.contains(id)) continue;
    host.state =
        states.contains("failing") || states.contains("unregistered") ? "failing" : "healthy";
    if (record.drained || states == std::set<std::string>{"drained"}) host.state = "drained";
  }
  std::ranges::sort(all, {}, [](const ListedHost& each) {
    return std::tie(each.record.host_name, each.record.address);
  });
  return all;
}

std::string ServiceListing::json() const {
  codec::JsonWriter json;
  json.begin_object().key("instances").begin_array();
  for (const auto& [id, instance] : instances()) {
    json.begin_object().field("service", id.service).field("instance", id.instance);
    write_instance_fields(json, instance);
    json.end_object();
  }
  json.end_array();
  if (contains(filter_.states, "all") && !unlisted_.contains("lost")) {
    json.key("hosts").begin_array();
    for (const ListedHost& host : hosts()) write_host(json, host);
    json.end_array();
  }
  if (!incomplete_.ok()) {
    json.field("warning", incomplete_.message()).key("unlisted").begin_array();
    for (const std::string& state : unlisted_) json.value(state);
    json.end_array();
  }
  return json.end_object().take();
}

}  // namespace gatehouse::etcd
