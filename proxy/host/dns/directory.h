// Directory: the services that a name stands for, selected from the index. Keys are those of SkyDNS
// and of CoreDNS's etcd plugin: the labels of a name from the right.
//
//   /skydns/local/cluster/db/x1   {"host":"10.0.0.1","port":8080}   x1.db.cluster.local
//   /skydns/local/cluster/db/x2   {"host":"10.0.0.2","port":8080}   x2.db.cluster.local
//
// A name stands for all services below it: db.cluster.local for both. An instance that a proxy has
// registered belongs only to its own service, so db does not include those of admin.db. With no key
// below it, a name has that of its own key. "*" or "any" is any label: *.cluster.local, db.*.local. If the services nearest
// to the name have a "group", one and the same, then those of other groups do not count.
//
// Thread: any; one question at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proxy/host/dns/index.h"
#include "proxy/host/dns/message.h"
#include "proxy/host/dns/name.h"
#include "proxy/host/dns/service.h"
#include "proxy/keys/tree.h"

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

// Which of a name's services a query needs.
struct Selection {
  Type type = Type::kAny;         // those that affect an answer of this type; kAny: all hosts
  bool near = false;              // prefer those near this host
  bool direct = false;            // omit the instances of longer names, such as admin.db for db
  std::vector<std::string> tags;  // lowercase; all are required
};

class Directory {
 public:
  // Of a name with more, it returns a subset: the best priorities (SRV and MX), then the nearest if
  // requested, then consecutive keys from a position that the seed chooses.
  static constexpr size_t kMaxServices = 1000;
  // Totals per query, so that chains of host names and wildcards cannot stall the loop.
  static constexpr size_t kMaxParsed = 4 * kMaxServices;
  static constexpr size_t kMaxSteps = 2'000'000;

  // The index must not change while the directory or its results are in use.
  Directory(const Index& index, uint32_t seed) : index_(index), seed_(seed) {}

  // In key order.
  Services find(const Name& name, const Selection& selection);

  // What a reverse name without a key stands for: for each service at this address (4 or 16 bytes)
  // one whose host is that service's name. Only of names that are in the zones.
  Services find_names_of(const std::string& address);

  // A total was reached, so an empty result proves nothing.
  bool exhausted() const { return steps_left_ == 0 || parsed_left_ == 0; }
  // A result may be a subset that the seed has chosen.
  bool sampled() const { return sampled_; }
  // The keys at or below which find() has looked for instances, without trailing slashes.
  std::vector<std::string> take_paths() { return std::move(paths_); }

 private:
  struct Scope;
  using Lists = std::vector<const keys::Tree*>;
  using Entries = std::vector<const keys::Entry*>;

  // Appends the entries of the scope that are in all lists, until `out` has `limit`.
  void collect(const Scope& scope, const Lists& lists, size_t limit, Entries& out);
  const keys::Entry* first(const Scope& scope, const Lists& lists);
  // The same as collect(), in the order of preference.
  void collect_best(const Scope& scope, const Lists& lists, const Selection& selection,
                    Entries& out);
  // The list of the one group that the services nearest to the name have; null if none or several.
  const keys::Tree* common_group(const Scope& scope);
  // The records of the scope that have the tag.
  const keys::Tree& tagged(const Scope& scope, const std::string& tag);
  Found parse(const keys::Entry& entry) const;

  const Index& index_;
  const uint32_t seed_;
  size_t steps_left_ = kMaxSteps;
  size_t parsed_left_ = kMaxParsed;
  bool sampled_ = false;
  std::vector<std::string> paths_;
  std::list<keys::Tree> completed_lists_;  // by tagged()
};

}  // namespace gatehouse::dns
