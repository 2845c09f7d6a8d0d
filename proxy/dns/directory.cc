#include "proxy/dns/directory.h"

#include <algorithm>
#include <utility>

#include "common/base/prefix.h"
#include "common/codec/proto_fields.h"
#include "etcd/fields.h"

namespace gatehouse::dns {

namespace {

int64_t lease_of(const mirror::Entry& entry) {
  codec::ProtoFields fields(entry.after_value());
  return fields.next() && fields.number() == etcd::fields::KeyValue::kLease ? fields.int64() : 0;
}

// The parts of a path between slashes. One at its end is none: "/local/cluster/" is the zone's own.
std::vector<std::string_view> parts_of(std::string_view path) {
  std::vector<std::string_view> parts;
  while (!path.empty()) {
    path.remove_prefix(1);
    const size_t end = std::min(path.find('/'), path.size());
    if (end > 0 || end < path.size()) parts.push_back(path.substr(0, end));
    path.remove_prefix(end);
  }
  return parts;
}

bool is_wildcard(std::string_view label) { return label == "*" || label == "any"; }

// Whether a key is that of the name, or below it. `path`: the name's labels from the right.
bool matches(const std::vector<std::string>& path, std::string_view key) {
  const std::vector<std::string_view> parts = parts_of(key);
  return parts.size() >= path.size() &&
         std::equal(path.begin(), path.end(), parts.begin(),
                    [](const std::string& label, std::string_view part) {
                      return is_wildcard(label) || label == part;
                    });
}

// Leaves those of the group that the services nearest to the name have, and those of none; all
// where the nearest are of no group, or of several.
void keep_group(std::vector<Found>& all) {
  size_t nearest = SIZE_MAX;
  std::string group;
  bool agreed = true;
  for (const Found& each : all) {
    const auto depth = static_cast<size_t>(std::count(each.key.begin(), each.key.end(), '/'));
    if (depth > nearest) continue;
    if (depth < nearest) {
      nearest = depth;
      group.clear();
      agreed = true;
    }
    const std::string& own = each.service.group;
    if (own.empty()) continue;
    if (group.empty()) group = own;
    agreed = agreed && group == own;
  }
  if (group.empty() || !agreed) return;
  std::erase_if(all, [&](const Found& each) {
    return !each.service.group.empty() && each.service.group != group;
  });
}

}  // namespace

std::optional<Name> Found::own_name() const {
  std::vector<std::string_view> parts = parts_of(key);
  if (service.target_strip < parts.size()) parts.resize(parts.size() - service.target_strip);
  Name name;
  const bool good = std::all_of(parts.begin(), parts.end(),
                                [&](std::string_view part) { return name.prepend(part); });
  return good ? std::optional(std::move(name)) : std::nullopt;
}

Services Directory::find(const Name& name) {
  std::vector<std::string> path;
  std::string key = prefix_;  // as far as it is known
  bool wild = false;
  const std::vector<std::string_view> labels = name.labels();
  for (auto label = labels.rbegin(); label != labels.rend(); ++label) {
    if (label->find('/') != std::string_view::npos) return {};
    path.push_back(fold(*label));
    wild = wild || is_wildcard(path.back());
    if (!wild) key += '/' + path.back();
  }
  Services services;
  const auto take = [&](const mirror::Entry& entry) {
    if (!count_key(key)) return false;
    const std::string_view behind = entry.key().substr(prefix_.size());
    if (wild && !matches(path, behind)) return true;
    --services_left_;
    services.exists = true;
    Result<Service> service = parse_service(entry.value());
    if (service.ok()) {
      services.all.push_back({*std::move(service), behind, lease_of(entry)});
    } else {
      LOG_WARN_LIMITED(logger_, "a DNS key does not hold a valid service record",
                       {"key", entry.key()}, {"error", service.status().message()});
    }
    return true;
  };
  const std::string below = key + '/';
  const std::string end = prefix_end(below);
  tree_.visit({below, end}, take);
  if (!services.exists && !wild) tree_.visit({key, {}}, take);
  keep_group(services.all);
  return services;
}

Services Directory::find_names_of(const std::string& address, const Zones& zones) {
  // An IPv4 address has one spelling, which saves parsing the values of other hosts.
  const std::string spelt = address.size() == 4 ? Service{.address = address}.host_text() : "";
  Services services;
  const std::string below = prefix_ + '/';
  const std::string end = prefix_end(below);
  tree_.visit({below, end}, [&](const mirror::Entry& entry) {
    if (!count_key(below)) return false;
    if (entry.value().find(spelt) == std::string_view::npos) return true;
    const Result<Service> service = parse_service(entry.value());
    if (!service.ok() || service->address != address) return true;
    Found found{*service, entry.key().substr(prefix_.size()), lease_of(entry)};
    found.service = {.name = found.own_name(), .ttl_s = service->ttl_s};
    if (!found.service.name || zones.around(*found.service.name) == nullptr) return true;
    --services_left_;
    services.exists = true;
    services.all.push_back(std::move(found));
    return true;
  });
  return services;
}

bool Directory::count_key(const std::string& below) {
  if (keys_left_ == 0 || services_left_ == 0) {
    LOG_WARN_LIMITED(logger_, "a name has too many instances; DNS responses omit some",
                     {"below", below});
    return false;
  }
  --keys_left_;
  return true;
}

}  // namespace gatehouse::dns
