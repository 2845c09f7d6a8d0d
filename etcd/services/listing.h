// ServiceListing: the services of a cluster, including failing and drained instances.
//
//   /skydns/local/cluster/db/a         {"host":"10.0.0.1","port":5432,…}
//   /skydns-status/local/cluster/db/b  {"state":"failing","reason":"…","address":"10.0.0.2:5432"}
//
// Status records are outside the DNS prefix and have neither "host" nor "Addr", so no DNS server,
// gRPC resolver or older proxy takes them for live instances. If the instance name is a shortened
// host name, the key ends in "@" and the full name, which a live record has in its "owner" field.
//
// No I/O. Thread: any.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "common/base/status.h"

namespace gatehouse::etcd {

struct ServiceInstance {
  std::string address;
  std::string state;  // "healthy", "failing" or "drained"
  std::string reason;
  std::vector<std::string> tags;
};

// `prefix` has no trailing slash; `record_key` is the key that the instance has while healthy.
std::string service_status_key(const std::string& prefix, const std::string& record_key,
                               const std::string& owner);
std::string service_status_value(const ServiceInstance& instance);

struct ServiceFilter {
  std::string domain = "cluster.local";
  std::vector<std::string> services;  // any of them; none: all
  std::vector<std::string> tags;      // all of them
  std::vector<std::string> states;    // any of them; none: all

  // Adds a "service", "tag" or "state" condition. An empty value is ignored.
  Status add(std::string_view name, std::string_view value);
  // `service` is a full name. "web" selects web.DOMAIN but not web.eu.DOMAIN. In other zones, whose
  // depth is unknown, it selects every name that begins with it.
  bool matches(std::string_view service, const ServiceInstance& instance) const;
};

class ServiceListing {
 public:
  // `prefix` is that of the DNS records.
  ServiceListing(std::string prefix, ServiceFilter filter);

  // The two key prefixes to read.
  std::string record_prefix() const { return prefix_ + '/'; }
  std::string status_prefix() const;

  // Takes keys of either prefix, in any order, and ignores those that describe no instance. A live
  // record wins over a status record, which a previous process may have left.
  void add(std::string_view key, std::string_view value);
  // Adds a warning that the status records could not be read.
  void set_incomplete(const Status& why);

  // {"instances":[{"service","instance","address","state","reason","tags"},…],"warning":"…"}
  std::string json() const;

 private:
  std::string prefix_;
  ServiceFilter filter_;
  // By service, instance and owner.
  std::map<std::tuple<std::string, std::string, std::string>, ServiceInstance> instances_;
  std::string warning_;
};

}  // namespace gatehouse::etcd
