// KeepMarkers: the markers of this host's services that have keep-if-lost. A marker is a copy of a
// live record that outlives it by that time, unless it is deleted (proxy/kept/kept_instances.h).
// Services with the same time share a lease.
//
// Thread: the executor's.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "etcd/services/records.h"
#include "proxy/agent/registration/leased_records.h"

namespace gatehouse::agent {

class KeepMarkers {
 public:
  // `ttl_s` is that of the live records. The references outlive it.
  KeepMarkers(env::Executor& executor, rpc::CallTarget& members, const etcd::ServiceKeys& keys,
              int64_t ttl_s, log::Logger logger);

  // These take the key of the live record, and otherwise behave as those of LeasedRecords. A
  // `keep_s` of 0 means that the record has no marker.
  void set(const std::string& key, const std::string& value, uint32_t keep_s);
  void erase(const std::string& key) { set(key, "", 0); }
  void erase_inherited(const std::string& key, const std::string& value, uint32_t keep_s);
  bool written(const std::string& key) const;
  bool inherited(const std::string& key) const;
  std::string problem(const std::string& key) const;

  LeasedRecords& lease_for(uint32_t keep_s);
  std::map<uint32_t, LeasedRecords>& leases() { return leases_; }

 private:
  env::Executor& executor_;
  rpc::CallTarget& members_;
  const etcd::ServiceKeys& keys_;
  const int64_t ttl_s_;
  const log::Logger logger_;
  metrics::Registry unexported_;
  const metrics::Gauge count_ = unexported_.gauge("markers", "");
  std::map<uint32_t, LeasedRecords> leases_;  // by keep_s
};

}  // namespace gatehouse::agent
