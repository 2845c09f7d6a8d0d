// ServiceListing: the service instances of a cluster, assembled from their records (records.h).
//
//   while (const auto prefix = listing.next_prefix()) {
//     for (each key below *prefix) listing.add(key, value);
//     RETURN_IF_ERROR(listing.finish_prefix(the status of that read));
//   }
//
// No I/O. Thread: any.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/status.h"
#include "etcd/services/records.h"

namespace gatehouse::etcd {

struct ServiceFilter {
  std::string domain = "cluster.local";
  std::vector<std::string> services;  // any of them; none: all
  std::vector<std::string> tags;      // all of them
  std::vector<std::string> states;    // any of them, or "all"; none: those that have a record

  // Adds a "service", "tag" or "state" condition. An empty value is ignored, and states may be
  // comma-separated.
  Status add(std::string_view name, std::string_view value);
  // `service` is a full name. "web" selects web.DOMAIN but not web.eu.DOMAIN. In other zones, whose
  // depth is unknown, it selects every name that begins with it.
  bool matches(std::string_view service, const ServiceInstance& instance) const;
  // Whether `state` was asked for, by name or as "all".
  bool names(std::string_view state) const;
};

struct ListedHost {
  HostRecord record;  // its instances have their current states
  std::string state;  // "healthy", "failing", "drained" or "lost"
};

class ServiceListing {
 public:
  // `prefix` is that of the DNS records.
  ServiceListing(std::string prefix, ServiceFilter filter);

  // The key prefix to read next, or nothing once the listing is complete.
  std::optional<std::string> next_prefix() const;
  // Takes keys in any order, and ignores those that describe nothing.
  void add(std::string_view key, std::string_view value);
  // Fails only if the live records could not be read. Other failures leave it incomplete().
  Status finish_prefix(const Status& read);
  const Status& incomplete() const { return incomplete_; }

  // The instances that match the filter. A live record wins over a status record, which a previous
  // process may have left, and both win over a host record.
  std::map<InstanceId, ServiceInstance> instances() const;
  // By name and address. Empty unless the filter asks for lost instances.
  std::vector<ListedHost> hosts() const;
  // Before the first read: only the hosts' records are wanted.
  void skip_instances() { hosts_only_ = true; }
  // {"instances":[{"service","instance","address","state","reason","tags",…},…],
  //  "hosts":[{"name","address","group","release","state","services",…},…] with the state "all",
  //  "warning":"…","unlisted":[the states that could not be read]}
  std::string json() const;

 private:
  enum class Step : uint8_t { kHosts, kRecords, kStatuses, kDone };

  // Released clients expect neither the states that host records add nor their permission.
  bool reads_hosts() const { return filter_.names("lost") || filter_.names("unregistered"); }
  std::string state_of(const std::string& path, const ServiceInstance& declared) const;
  void merge(const HostRecord& host, bool alive, std::map<InstanceId, ServiceInstance>& all) const;

  ServiceKeys keys_;
  ServiceFilter filter_;
  Step step_;
  bool hosts_only_ = false;
  std::map<InstanceId, ServiceInstance> published_;
  std::map<std::string, HostRecord> hosts_;  // by ID
  std::set<std::string> alive_;              // IDs
  std::set<std::string> unlisted_;
  Status incomplete_;
};

}  // namespace gatehouse::etcd
