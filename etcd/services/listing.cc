#include "etcd/services/listing.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "common/base/check.h"
#include "common/base/trim.h"
#include "common/codec/json_writer.h"

namespace gatehouse::etcd {
namespace {

std::string loss_reason(const HostRecord& host) {
  return "host " + host.host_name + " stopped renewing its lease; " +
         (host.lost_at.empty() ? "no proxy has recorded the time yet"
                               : "noticed at " + host.lost_at);
}

// A query is split at its dots and folded to lower case, so no other directory can match.
bool has_dns_labels(std::string_view directory) {
  return std::ranges::none_of(directory, [](char c) { return c == '.' || (c >= 'A' && c <= 'Z'); });
}

void write_names(codec::JsonWriter& json, std::string_view field,
                 const std::set<std::string>& names) {
  if (names.empty()) return;
  json.key(field).begin_array();
  for (const std::string& name : names) json.value(name);
  json.end_array();
}

etcdserverpb::RangeRequest count_of(const std::string& prefix) {
  etcdserverpb::RangeRequest request = read_of_prefix(prefix);
  request.set_count_only(true);
  return request;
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

ServiceListing::ServiceListing(std::string prefix, ServiceFilter filter)
    : keys_(std::move(prefix)),
      filter_(std::move(filter)),
      step_(reads_hosts() ? Step::kHosts : Step::kRecords) {
  if (only_lost()) step_ = Step::kLostHosts;
}

Reads ServiceListing::next_reads() const {
  switch (step_) {
    case Step::kLostHosts:
      return {count_of(keys_.alive()), count_of(keys_.known()), read_of_prefix(keys_.lost()),
              read_of_prefix(keys_.groups())};
    case Step::kLostInstances: {
      Reads reads;
      for (const std::string& path : lost_paths()) {
        const std::string key = keys_.record_key(path);
        reads.push_back(count_of(key.substr(0, key.rfind('/') + 1)));
        for (const std::string& each : {key, keys_.statuses() + path, keys_.marker_key(key)}) {
          reads.push_back(read_of(each, ""));
        }
      }
      return reads;
    }
    case Step::kHosts:
      return {read_of_prefix(keys_.hosts())};
    case Step::kRecords:
      return filter_.reads_below(keys_.records());
    case Step::kStatuses:
      return filter_.reads_below(keys_.statuses());
    case Step::kDone:
      break;
  }
  return {};
}

std::vector<std::string> ServiceListing::lost_paths() const {
  std::vector<std::string> paths;
  for (const auto& [id, host] : hosts_) {
    if (alive_.contains(id)) continue;
    for (const auto& [path, instance] : host.instances) paths.push_back(path);
  }
  return paths;
}

void ServiceListing::add(std::string_view key, std::string_view value) {
  const auto strip = [&key](const std::string& prefix) {
    if (!key.starts_with(prefix)) return false;
    key.remove_prefix(prefix.size());
    return true;
  };
  if (std::string record = keys_.record_of_marker(key); !record.empty()) {
    marked_.insert(std::move(record));
  } else if (strip(keys_.records())) {
    if (auto live = parse_live_record(value)) {
      const InstanceId id = InstanceId::of_record(key, live->owner);
      if (!has_dns_labels(key.substr(0, key.rfind('/') + 1))) {
        live->state = "failing";
        live->reason = "DNS cannot serve this record: its directory has a dot or a capital letter";
      }
      published_[id] = *live;
      if (live->state == "healthy") served_.insert(id.service);
    }
  } else if (strip(keys_.statuses())) {
    if (auto status = parse_status_record(value)) {
      if (!reads_hosts()) status->checks.clear();  // those of healthy instances would be missing
      published_.try_emplace(InstanceId::of_path(key), *std::move(status));
    }
  } else if (key.starts_with(keys_.drains())) {
    drains_.emplace(key, value);
  } else if (strip(keys_.alive())) {
    alive_.emplace(key);
  } else if (strip(keys_.groups())) {
    group_services_[std::string(key)] = ' ' + std::string(trim(value, " \r\n")) + ' ';
  } else if (strip(keys_.known()) || strip(keys_.lost())) {
    // Otherwise the key of one group could end in the ID of another.
    if (key.find('/') != std::string_view::npos) return;
    if (auto host = parse_host_record(key, value)) hosts_.emplace(key, *std::move(host));
  }
}

Status ServiceListing::take(const Status& read, const Ranges& responses) {
  CHECK(step_ != Step::kDone);
  if (read.ok()) {
    for (const etcdserverpb::RangeResponse& range : responses) {
      for (const mvccpb::KeyValue& pair : range.kvs()) add(pair.key(), pair.value());
    }
  }
  switch (std::exchange(step_, Step::kDone)) {
    case Step::kLostHosts:
      if (read.ok()) {
        // The counts differ if a host has just been lost, and no proxy has moved its record yet.
        step_ = responses.at(0).count() == responses.at(1).count() ? after_hosts() : Step::kHosts;
      } else if (read.code() == StatusCode::kPermissionDenied) {
        step_ = Step::kHosts;
      } else {
        note_unlisted(read, /*hosts=*/true);
        step_ = Step::kRecords;
      }
      break;
    case Step::kLostInstances: {
      const std::vector<std::string> paths = lost_paths();
      for (size_t i = 0; read.ok() && i < paths.size(); ++i) {
        const bool has_records = responses.at(i * responses.size() / paths.size()).count() > 0;
        if (has_records) served_.insert(InstanceId::of_path(paths[i]).service);
      }
      if (!read.ok()) step_ = Step::kRecords;
      break;
    }
    case Step::kHosts: {
      const Step next = read.ok() ? after_hosts() : Step::kRecords;
      if (hosts_only_) return read;
      if (!read.ok()) note_unlisted(read, /*hosts=*/true);
      step_ = next;
      break;
    }
    case Step::kRecords:
      step_ = Step::kStatuses;
      if (read.code() != StatusCode::kPermissionDenied) return read;
      return read.with_context("the user must be allowed to read the prefix " + keys_.records());
    case Step::kStatuses:
      if (!read.ok()) note_unlisted(read, /*hosts=*/false);
      break;
    case Step::kDone:
      break;
  }
  return Status();
}

ServiceListing::Step ServiceListing::after_hosts() {
  for (auto& [id, host] : hosts_) {
    if (!alive_.contains(id)) host.drop_drained();
  }
  if (!only_lost()) return Step::kRecords;
  const size_t lost = lost_paths().size();
  if (lost == 0) return Step::kDone;
  return lost <= kMaxSeparateInstances ? Step::kLostInstances : Step::kRecords;
}

void ServiceListing::note_unlisted(const Status& read, bool hosts) {
  const std::string earlier = incomplete_.ok() ? "" : incomplete_.message() + "; ";
  incomplete_ = read.with_context(earlier + (hosts ? "lost" : "failing and drained") +
                                  " instances are not listed: cannot read the prefix " +
                                  (hosts ? keys_.hosts() : keys_.statuses()));
  unlisted_.insert({"unregistered", hosts ? "lost" : "failing"});
  if (!hosts) unlisted_.insert("drained");
}

bool ServiceListing::may_declare(const HostRecord& host, const std::string& path) const {
  const auto allowed = group_services_.find(host.group);
  if (allowed == group_services_.end()) return true;
  // A group has single labels, each with the names below it.
  const std::string name = InstanceId::of_path(path).service;
  const std::string suffix = '.' + std::string(trim(filter_.domain, "."));
  if (!name.ends_with(suffix)) return false;
  const std::string own = name.substr(0, name.size() - suffix.size());
  return allowed->second.find(' ' + own.substr(own.rfind('.') + 1) + ' ') != std::string::npos;
}

void ServiceListing::merge(const HostRecord& host, bool alive, Instances& all) const {
  for (const auto& [path, declared] : host.instances) {
    if (declared.state == "refused" || !may_declare(host, path)) continue;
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
    const auto drain = drains_.find(keys_.drain_key(host));
    if (missing && alive && drain != drains_.end()) {
      instance.state = "drained";  // its proxy is yet to notice
      instance.reason = drain->second;
    } else if (missing && alive) {
      instance.state = "unregistered";
      instance.reason = "its proxy has not published it; run gatehousectl service list on the host";
    } else if (missing) {
      instance.state = "lost";
      instance.reason = loss_reason(host);
      if (marked_.contains(keys_.record_key(path))) {
        instance.reason += "; kept by the hosts that can connect to its port";
      }
      instance.lost_at = host.lost_at;
    }
    for (ServiceCheck& check : instance.checks) {
      if (check.state.empty()) check.state = instance.state == "healthy" ? "passing" : "unknown";
    }
  }
}

ServiceListing::Instances ServiceListing::instances() const {
  Instances all = published_;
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

std::set<std::string> ServiceListing::lost_hosts(const Instances& listed) const {
  std::set<std::string> names;
  for (const auto& [id, host] : hosts_) {
    if (!alive_.contains(id) && !host.group.empty()) names.insert(host.host_name);
  }
  for (const auto& [id, instance] : listed) {
    if (instance.state == "lost") names.insert(instance.host_name);
  }
  return names;
}

std::set<std::string> ServiceListing::unserved(const Instances& listed) const {
  std::set<std::string> services;
  for (const auto& [id, instance] : listed) {
    if (instance.state == "lost" && !served_.contains(id.service)) services.insert(id.service);
  }
  return services;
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
    const bool drained = drains_.contains(keys_.drain_key(record));
    for (auto& [path, instance] : host.record.instances) {
      if (drained) instance.state = "drained";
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
  const Instances listed = instances();
  codec::JsonWriter json;
  json.begin_object().key("instances").begin_array();
  for (const auto& [id, instance] : listed) {
    json.begin_object().field("service", id.service).field("instance", id.instance);
    write_instance_fields(json, instance);
    json.end_object();
  }
  json.end_array();
  if (only_lost() && filter_.services.empty() && filter_.tags.empty()) {
    write_names(json, "lost_hosts", lost_hosts(listed));
    write_names(json, "unserved", unserved(listed));
  }
  if (filter_.names("all") && !unlisted_.contains("lost")) {
    json.key("hosts").begin_array();
    for (const ListedHost& host : hosts()) write_host(json, host);
    json.end_array();
  }
  if (!incomplete_.ok()) {
    write_names(json.field("warning", incomplete_.message()), "unlisted", unlisted_);
  }
  return json.end_object().take();
}

}  // namespace gatehouse::etcd
