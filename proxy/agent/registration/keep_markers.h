// KeepMarkers: the markers of this host's services that have keep-if-lost. A marker is a copy of a
// live record that outlives it by that time, unless it is deleted (proxy/kept/kept_instances.h).
// Services with the same time share a lease.
//
// A crash or a restore can leave a marker that this process knows nothing of, and which would keep
// a drained instance in DNS. The owner therefore has the keys read that may be its own.
//
// Thread: the executor's.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>

#include "etcd/services/records.h"
#include "proxy/agent/registration/leased_records.h"

namespace gatehouse::agent {

class KeepMarkers {
 public:
  // `value` is empty if there is no marker, or the proxy may not read it.
  using OnRead = std::function<void(const std::string& key, const std::string& origin,
                                    const std::string& value)>;

  // `ttl_s` is that of the live records. The references outlive it.
  KeepMarkers(env::Executor& executor, rpc::CallTarget& members, const etcd::ServiceKeys& keys,
              int64_t ttl_s, log::Logger logger, OnRead on_read);

  // These take the key of the live record, and otherwise behave as those of LeasedRecords. A
  // `keep_s` of 0 means that the record has no marker.
  void set(const std::string& key, const std::string& value, uint32_t keep_s);
  void erase(const std::string& key) { set(key, "", 0); }
  void erase_inherited(const std::string& key, const std::string& value);
  bool written(const std::string& key) const;
  std::string problem(const std::string& key) const;

  // Reads the marker, until a member answers. `origin` is only passed on to `on_read`.
  void read(const std::string& key, std::string origin);
  // Reads all markers of a service, and passes on those that lead to `address`, with that as their
  // origin. They may have any instance name. `directory` ends in a slash.
  void search(const std::string& directory, std::string address) {
    read(directory, std::move(address));
  }
  // Reads a host's record, and passes it on without an origin.
  void read_host(const std::string& key) { read(key, ""); }
  // Whether a search, or the deletion of an inherited marker, is unfinished.
  bool clearing() const;
  void stop_reading();

  LeasedRecords& lease_for(uint32_t keep_s);
  std::map<uint32_t, LeasedRecords>& leases() { return leases_; }

 private:
  void read_next();
  void on_answer(const std::string& key, const etcdserverpb::RangeResponse& found);

  env::Executor& executor_;
  rpc::CallTarget& members_;
  const etcd::ServiceKeys& keys_;
  const int64_t ttl_s_;
  const log::Logger logger_;
  std::map<uint32_t, LeasedRecords> leases_;  // by keep_s
  const OnRead on_read_;
  std::map<std::string, std::set<std::string>> unread_;  // the origins, by key or directory
  int batch_ = kMaxOperations;
  client::SerialCaller caller_{executor_, members_, /*timeout_ms=*/5000};
  env::Timer timer_{executor_, [this] { read_next(); }};
};

}  // namespace gatehouse::agent
