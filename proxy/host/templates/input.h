// Input: the keys and service records that a template is rendered from.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "common/base/status.h"
#include "proxy/host/sources/sighting.h"
#include "proxy/host/sources/values.h"

namespace gatehouse::templates {

struct Input {
  using Values = sources::Values;
  using Services = std::map<std::string, Values>;  // by name: the records of its instances

  // Overrides keys of the same name from earlier prefixes. `layered` says that there are several,
  // so that "/a" and "/b/" must produce the same names. Unless `raw`, "/a" excludes "/ab".
  void add_keys(const std::string& prefix, const Values& values, bool layered, bool raw = false);
  // The keys of one of `prefixes`, regardless of overrides.
  const Values& keys_of(const std::string& prefix) const {
    return prefixes.size() == 1 ? keys : prefixes.at(prefix);
  }
  // After all add_keys(): warns if one of `values` was selected by no prefix.
  void note_exclusions(const std::string& prefix, const Values& values);
  // Takes every record below the services' domain: "db/admin/x" is the instance x of admin.db.
  void add_all_services(const Values& records);

  Values keys;                             // of all prefixes, merged
  std::map<std::string, Values> prefixes;  // the same, separately; a sole prefix has no copy
  Services services;
  bool all_services = false;               // a name that is not in `services` has no instances
  std::vector<std::string> tags;           // instances without all of them are omitted
  bool is_sample = false;                  // for validation: no selection of services is empty
  std::map<std::string, std::string> exclusions;  // a warning for each prefix that excludes keys
  std::string host_name;
  std::string host_address;  // empty while it is unknown
};

// The state of a template's keys at one revision. It shares them with all other snapshots, so only
// the template that is being rendered has a copy.
struct Snapshot {
  std::function<Input()> input;  // may be called on any thread; null after an error
  Status error;                  // why the keys are not followed; an outage is no error
  sources::Sightings sightings;
  int64_t modified = 0;  // the revision of the last known change
};

using Snapshots = std::map<std::string, Snapshot>;  // by destination

}  // namespace gatehouse::templates
