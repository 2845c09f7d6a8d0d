// ServiceFilter: which service instances a listing shows, and which keys it therefore reads.
//
// No I/O. Thread: any.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "common/base/status.h"
#include "etcd/services/records.h"
#include "proto/rpc.pb.h"

namespace gatehouse::etcd {

using Reads = std::vector<etcdserverpb::RangeRequest>;

// Serializable, so that listings work without a leader. An empty `end` reads one key.
etcdserverpb::RangeRequest read_of(const std::string& key, const std::string& end);
etcdserverpb::RangeRequest read_of_prefix(const std::string& prefix);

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
  // Disjoint reads, in key order, of all keys below `prefix` that can match. `prefix` is
  // ServiceKeys::records() or statuses().
  Reads reads_below(const std::string& prefix) const;
};

}  // namespace gatehouse::etcd
