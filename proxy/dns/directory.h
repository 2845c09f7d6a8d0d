// Directory: the services that a name stands for, out of a mirror's tree. Keys are those of SkyDNS
// and of CoreDNS's etcd plugin: the labels of a name from the right.
//
//   /skydns/local/cluster/db/x1   {"host":"10.0.0.1","port":8080}   x1.db.cluster.local
//   /skydns/local/cluster/db/x2   {"host":"10.0.0.2","port":8080}   x2.db.cluster.local
//
// A name stands for all services below it: db.cluster.local for both. With none below it has that
// of its own key. "*" or "any" is any label: *.cluster.local, db.*.local. If the services nearest
// to the name have a "group", one and the same, then those of other groups do not count.
//
// Thread: any; one question at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/log/log.h"
#include "proxy/dns/name.h"
#include "proxy/dns/service.h"
#include "proxy/dns/zones.h"
#include "proxy/mirror/tree.h"

namespace gatehouse::dns {

struct Found {
  Service service;
  std::string_view key;  // behind the prefix: "/local/cluster/db/x1"; as long-lived as the tree
  int64_t lease = 0;     // 0: none

  // What its key is called, less its target_strip: what has an address needs a name for SRV.
  // Nothing where the key makes none.
  std::optional<Name> own_name() const;
};

struct Services {
  bool exists = false;  // there is a key, whatever its value
  std::vector<Found> all;
};

class Directory {
 public:
  // For one question, in all: one for a whole zone must not hold up the loop. "*" may pass over
  // many keys to find its services. What is beyond is left out, which the log tells.
  static constexpr size_t kMaxServices = 1000;
  static constexpr size_t kMaxKeys = 10'000;

  // `prefix` without a slash at its end: "/skydns". All outlive it. Values that are no service are
  // passed over, which the log tells, too.
  Directory(const std::string& prefix, const mirror::Tree& tree, const log::Logger& logger)
      : prefix_(prefix), tree_(tree), logger_(logger) {}

  // In the order of their keys.
  Services find(const Name& name);

  // What a reverse name without a key stands for: for each service at this address (4 or 16 bytes)
  // one whose host is that service's name. Only of names that are in the zones.
  Services find_names_of(const std::string& address, const Zones& zones);

 private:
  // False when the question has had its share.
  bool count_key(const std::string& below);

  const std::string& prefix_;
  const mirror::Tree& tree_;
  const log::Logger& logger_;
  size_t keys_left_ = kMaxKeys;
  size_t services_left_ = kMaxServices;
};

}  // namespace gatehouse::dns
