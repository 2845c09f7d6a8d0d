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

// As in the alert GatehouseServiceDown. A service that is only drained is down on purpose.
std::set<std::string> services_down(const etcd::ServiceListing::Instances& instances) {
  std::set<std::string> down;
  for (const auto& [id, instance] : instances) {
    if (instance.state != "drained") down.insert(id.service);
  }
  for (const auto& [id, instance] : instances) {
    if (instance.state == "healthy") down.erase(id.service);
  }
  return down;
}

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
  if (const std::set<std::string> services = services_down(instances); !services.empty()) {
    findings.push_back({Verdict::kNote, "services", "no registered instance: " + some_of(services),
                        "run gatehousectl service list --cluster"});
  }
}

}  // namespace gatehouse::ctl
