#include "ctl/doctor/services.h"

#include <set>
#include <string>

#include "ctl/commands/service_support.h"

namespace gatehouse::ctl {
namespace {

std::string some_of(const std::set<std::string>& names) {
  constexpr size_t kShown = 5;
  std::string text;
  size_t count = 0;
  for (const std::string& name : names) {
    if (count++ == kShown) return text + " and " + std::to_string(names.size() - kShown) + " more";
    text.append(text.empty() ? "" : ", ").append(escape_cell(name));
  }
  return text;
}

// The services without a healthy instance. As in the alert GatehouseServiceDown, one that is only
// drained is not down.
struct Unserved {
  explicit Unserved(const etcd::ServiceListing::Instances& instances) {
    for (const auto& [id, instance] : instances) {
      (instance.state == "drained" ? drained : down).insert(id.service);
    }
    for (const std::string& service : down) drained.erase(service);
    for (const auto& [id, instance] : instances) {
      if (instance.state == "healthy") down.erase(id.service);
    }
  }

  std::set<std::string> down;
  std::set<std::string> drained;
};

}  // namespace

// These are notes, because scripts take doctor's exit code for the health of the members.
void check_services(Client& client, std::vector<Finding>& findings) {
  etcd::ServiceListing listing("/skydns", {.states = {"all"}});
  if (!read_listing(client, listing).ok()) return;
  const etcd::ServiceListing::Instances instances = listing.instances();
  if (const std::set<std::string> hosts = listing.lost_hosts(instances); !hosts.empty()) {
    findings.push_back({Verdict::kNote, "hosts", "lost: " + some_of(hosts),
                        "check their proxies and their route to the members; if a host is gone for "
                        "good, run gatehousectl service forget HOST"});
  }
  const Unserved unserved(instances);
  if (!unserved.down.empty()) {
    findings.push_back({Verdict::kNote, "services",
                        "no registered instance: " + some_of(unserved.down),
                        "run gatehousectl service list --cluster"});
  }
  if (!unserved.drained.empty()) {
    findings.push_back({Verdict::kNote, "services",
                        "every instance is drained: " + some_of(unserved.drained),
                        "if clients still need it, run gatehousectl service resume on its hosts"});
  }
}

}  // namespace gatehouse::ctl
