// Record: a service as the cluster has it: the keys and values that DNS is answered from
// (proxy/host/dns/service.h), with the tags beside them, and with "Addr", which makes the same value
// an endpoint of etcd's gRPC naming.
//
//   /skydns/local/cluster/db/web1   {"host":"10.0.0.1","port":5432,"priority":10,…,"tags":["eu"]}
#pragma once

#include <string>

#include "proxy/host/declarations/declaration.h"

namespace gatehouse::agent {

// `prefix` as members have it, without a slash at its end; `domain` as "cluster.local".
// The keys of all instances of a name begin with service_key().
std::string service_key(const std::string& prefix, const std::string& domain,
                        const std::string& name);
std::string record_key(const std::string& prefix, const std::string& domain,
                       const Declaration& service);
std::string record_value(const Declaration& service, const std::string& address);

// The keys that an instance can have, depending on which other hosts have its name.
struct InstanceKeys {
  std::string directory;     // of its service
  std::string plain;         // ".../web1"
  std::string with_address;  // ".../web1-10-0-0-2"
  std::string full;          // ".../web1-ams-example-com"; the plain key if it has no owner
};
InstanceKeys instance_keys(const std::string& plain_key, const Declaration& service,
                           const std::string& address);

// Up to the last slash, inclusive.
std::string directory_of(const std::string& key);

}  // namespace gatehouse::agent
