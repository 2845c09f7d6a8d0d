// ServiceListing: the service instances of a cluster, assembled from their records (records.h).
//
//   for (Reads reads; !(reads = listing.next_reads()).empty();) {
//     RETURN_IF_ERROR(listing.take(the first error of those reads, their responses));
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
#include "etcd/services/filter.h"
#include "etcd/services/records.h"

namespace gatehouse::etcd {

using Ranges = std::vector<etcdserverpb::RangeResponse>;

struct ListedHost {
  HostRecord record;  // its instances have their current states
  std::string state;  // "healthy", "failing", "drained" or "lost"
};

class ServiceListing {
 public:
  using Instances = std::map<InstanceId, ServiceInstance>;

  // `prefix` is that of the DNS records.
  ServiceListing(std::string prefix, ServiceFilter filter);

  // The reads of the next step, which may run in parallel. None once the listing is complete.
  Reads next_reads() const;
  // Takes their responses, in the same order, or the error of one. Fails only if the live records
  // could not be read. Other failures leave it incomplete().
  Status take(const Status& read, const Ranges& responses);
  // Takes keys in any order, and ignores those that describe nothing.
  void add(std::string_view key, std::string_view value);
  const Status& incomplete() const { return incomplete_; }

  // The instances that match the filter. A live record wins over a status record, which a previous
  // process may have left, and both win over a host record.
  Instances instances() const;
  // By name and address. Empty unless the filter asks for lost instances.
  std::vector<ListedHost> hosts() const;
  // The names of the hosts that have a lost instance, or are lost and in a group. Here and
  // below, `listed` is the result of instances(), which is costly to build.
  std::set<std::string> lost_hosts(const Instances& listed) const;
  // The services that have a lost instance and no healthy one.
  std::set<std::string> unserved(const Instances& listed) const;
  // Before the first read: only the hosts' records are wanted.
  void skip_instances() { hosts_only_ = true; }
  // {"instances":[{"service","instance","address","state","reason","tags",…},…],
  //  "hosts":[{"name","address","group","release","state","services",…},…] with the state "all",
  //  "lost_hosts":[…],"unserved":[…] with only the state "lost", if there are any,
  //  "warning":"…","unlisted":[the states that could not be read]}
  std::string json() const;

 private:
  // Every open web page polls for lost instances. The first two steps find a few of them without
  // reading the whole fleet.
  enum class Step : uint8_t { kLostHosts, kLostInstances, kHosts, kRecords, kStatuses, kDone };
  static constexpr size_t kMaxSeparateInstances = 16;

  // Released clients expect neither the states that host records add nor their permission.
  bool reads_hosts() const { return filter_.names("lost") || filter_.names("unregistered"); }
  bool only_lost() const { return filter_.states == std::vector<std::string>{"lost"}; }
  std::vector<std::string> lost_paths() const;
  Step after_hosts();
  void note_unlisted(const Status& read, bool hosts);
  // False if the host's group may not register the instance's service.
  bool may_declare(const HostRecord& host, const std::string& path) const;
  std::string state_of(const std::string& path, const ServiceInstance& declared) const;
  void merge(const HostRecord& host, bool alive, Instances& all) const;

  ServiceKeys keys_;
  ServiceFilter filter_;
  Step step_;
  bool hosts_only_ = false;
  Instances published_;
  std::map<std::string, HostRecord> hosts_;  // by ID
  std::set<std::string> alive_;              // IDs
  std::map<std::string, std::string> group_services_;  // " web api ", by group
  std::set<std::string> marked_;                       // keys of live records that have a marker
  std::set<std::string> served_;                       // services that have a live record
  std::map<std::string, std::string> drains_;          // reasons, by key
  std::set<std::string> unlisted_;
  Status incomplete_;
};

}  // namespace gatehouse::etcd
