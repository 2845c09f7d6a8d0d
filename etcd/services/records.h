// The records that describe service instances, and their keys. With the DNS prefix /skydns:
//
//   /skydns/local/cluster/db/a          a healthy instance (live_record.h)
//   /skydns-status/local/cluster/db/b   a failing or drained one: {"state":…,"address":…,…}
//   /skydns-status/local/cluster/db/a#keep   a copy of the first, on a longer lease. It outlives
//                                       the first only if that has expired (proxy/host/sources)
//   /skydns-hosts/groups/GROUP          the services that a group may register: "web api"
//   /skydns-hosts/alive/ID              a checksum of the next, on the host's lease
//   /skydns-hosts/known/ID              {"host_name":…,"instances":{PATH:{…}}}, without a lease
//   /skydns-hosts/lost/ID               the same with "lost_at", on a lease for the retention
//   /skydns-hosts/drained/NAME/ADDRESS  why an operator has drained the host from another machine.
//                                       NAME is lowercase, and begins with the group as ID does
//
// A host is lost if it has no "alive" key. The first proxy that notices moves its record from
// "known" to "lost". ID is the host's name, "@" and a suffix that is unique to one proxy. On a host
// with --services-group it begins with the group and ":", so that a role can cover one group.
//
// Only the first kind is below the DNS prefix, so no DNS server, gRPC resolver or older proxy takes
// the others for live instances.
//
// PATH is the key of a status record without its prefix. If the instance name is a shortened host
// name, it ends in "@" and the full name, which a live record has in its "owner" field.
//
// No I/O. Thread: any.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace gatehouse::codec {
class JsonWriter;
}

namespace gatehouse::etcd {

struct ServiceCheck {
  std::string name;
  std::string state;  // "passing", "failing" or "unknown"
  std::string reason;
};

struct ServiceInstance {
  std::string address;
  std::string state;  // one of kServiceStates
  std::string reason;
  std::vector<std::string> tags;
  std::map<std::string, std::string> meta;
  std::vector<ServiceCheck> checks;
  std::string host_name;  // of the proxy's host; empty if it has no host record
  std::string lost_at;    // as HostRecord::lost_at
  std::string owner;      // of a live record
  std::string since;      // RFC 3339, by its host's clock: when it began to fail or was drained
};

inline constexpr std::string_view kServiceStates[] = {"healthy", "failing", "drained", "lost",
                                                      "unregistered"};

struct HostRecord {
  static constexpr int64_t kDefaultRetentionS = int64_t{72} * 3600;

  std::string host_name;
  int64_t retention_s = kDefaultRetentionS;
  std::string lost_at;  // RFC 3339: when a proxy noticed the loss; empty until then
  std::map<std::string, ServiceInstance> instances;  // by path; "drained", "refused" or no state
  std::string group;  // if set, the record exists even without instances
  std::string address;
  std::string release;
  std::string metrics_url;
  int64_t certificate_expiry_s = 0;  // Unix time, of the files for TLS to the members; 0: none
  bool drained = false;              // the whole host
  bool obeys_remote_drain = false;   // its proxy writes no records while it has a drain_key()

  // Removes the drained and refused instances, which nobody misses when the host is switched off.
  void drop_drained();
  // A lost host's record is deleted once it is empty.
  bool empty() const { return instances.empty() && group.empty(); }
  // Removing the last instance also leaves the record empty. Returns how many were removed.
  template <typename Predicate>
  size_t remove_instances(const Predicate& matches) {
    const size_t removed = std::erase_if(instances, matches);
    if (removed > 0 && instances.empty()) group.clear();
    return removed;
  }
};

class ServiceKeys {
 public:
  explicit ServiceKeys(std::string dns_prefix);

  // Prefixes, each with a trailing slash.
  std::string records() const { return prefix_ + '/'; }
  std::string statuses() const { return prefix_ + "-status/"; }
  std::string hosts() const { return prefix_ + "-hosts/"; }
  std::string alive() const { return hosts() + "alive/"; }
  std::string known() const { return hosts() + "known/"; }
  std::string lost() const { return hosts() + "lost/"; }
  std::string groups() const { return hosts() + "groups/"; }
  std::string drains() const { return hosts() + "drained/"; }

  // `record_key` is the key that the instance has while it is healthy.
  std::string path(const std::string& record_key, const std::string& owner) const;
  std::string record_key(const std::string& path) const;
  // The key below statuses() that corresponds to one below records().
  std::string status_of(std::string_view record_key) const;
  // Of the host's group, name and address. Without an address, it is the directory of the name.
  std::string drain_key(const HostRecord& host) const;
  std::string marker_key(std::string_view record_key) const;
  // Empty if `key` is not a marker's.
  std::string record_of_marker(std::string_view key) const;

 private:
  std::string prefix_;
};

struct InstanceId {
  std::string service;  // "db.cluster.local"
  std::string instance;
  std::string owner;

  // `key` is that of a live record, without its prefix.
  static InstanceId of_record(std::string_view key, std::string owner);
  static InstanceId of_path(std::string_view path);

  friend auto operator<=>(const InstanceId&, const InstanceId&) = default;
};

// Each returns nothing if the value is not a record of its kind. Unknown fields are ignored.
// A live record that DNS cannot serve is "failing", with the reason.
std::optional<ServiceInstance> parse_live_record(std::string_view value);
std::optional<ServiceInstance> parse_status_record(std::string_view value);
// The group is that in `key`, which the members have authorized, whatever the value says.
std::optional<HostRecord> parse_host_record(std::string_view key, std::string_view value);

// The current time, as the records have it.
std::string utc_now();

std::string service_status_value(const ServiceInstance& instance);
std::string host_record_value(const HostRecord& host);
// Adds "address", "state", "reason" and "tags" to the open object, and the others if they are set.
void write_instance_fields(codec::JsonWriter& json, const ServiceInstance& instance);

}  // namespace gatehouse::etcd
