// Deletes the markers of services that were removed while no process was running, because other
// hosts would keep those instances.
//
// The previous process's host record lists them. It may be missing, or belong to another host name,
// so the copies of the services files are a second source.
#include <algorithm>
#include <utility>

#include "proxy/host/registration/local_services.h"

namespace gatehouse::agent {
namespace {

// In the form that a host record has.
std::string address_in(const std::string& live_record) {
  return etcd::parse_live_record(live_record).value_or(etcd::ServiceInstance()).address;
}

}  // namespace

bool LocalServices::read_former_host(const std::string& id) {
  bool answered = true;
  for (const std::string& key : {keys_.known() + id, keys_.lost() + id}) {
    const std::vector<Finding>* const found = survey_.result({key, /*markers=*/false});
    answered = answered && found != nullptr;
    if (found == nullptr || found->empty()) continue;
    const auto host = etcd::parse_host_record(key, found->front().value);
    survey_.settle(key, /*marker=*/false);
    if (!host) continue;
    for (const auto& [path, instance] : host->instances) {
      former_[keys_.record_key(path)].insert(instance.address);
    }
  }
  clear_former_markers();
  return answered;
}

void LocalServices::clear_former_markers() {
  if (retired_ || !has_declarations_ || host_address_.empty()) return;
  for (const Declaration& service : std::exchange(removed_, {})) {
    const std::string directory = service_key(options_.prefix, options_.domain, service.name);
    const std::string& host = service.address.empty() ? host_address_ : service.address;
    former_[directory].insert(address_in(record_value(service, host)));
    survey_.forget({directory, /*markers=*/true});  // an earlier result omits other addresses
  }
  // The reconciler decides about every key that a declared instance can have.
  const auto is_declared = [this](const std::string& key) {
    return instances_.contains(key) || std::ranges::any_of(instances_, [&key](const auto& each) {
             return key == each.second.keys.with_address || key == each.second.keys.full;
           });
  };
  std::erase_if(former_, [&](const auto& each) {
    const auto& [key, addresses] = each;
    if (is_declared(key)) return true;
    const std::vector<Finding>* const markers = survey_.result({key, /*markers=*/true});
    if (markers == nullptr) return false;
    for (const Finding& marker : *markers) {
      const uint32_t keep_s = marker.record.keep_s;
      if (keep_s == 0 || is_declared(marker.key) || has_marker(marker.key)) continue;
      if (!addresses.contains(address_in(marker.value))) continue;
      marker_lease(keep_s).erase_inherited(keys_.marker_key(marker.key), marker.value);
    }
    survey_.forget({key, /*markers=*/true});
    return true;
  });
}

}  // namespace gatehouse::agent
