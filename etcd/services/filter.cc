#include "etcd/services/filter.h"

#include <algorithm>
#include <set>

#include "common/base/ascii.h"
#include "common/base/prefix.h"
#include "common/base/text_list.h"
#include "common/base/trim.h"
#include "etcd/client/requests.h"

namespace gatehouse::etcd {
namespace {

// With more services, one read of everything is cheaper than a read of each.
constexpr size_t kMaxSeparateServices = 16;

std::string canonical_name(std::string_view text) { return ascii::lower(trim(text, ".")); }

// "local/cluster/" for "cluster.local".
std::string directory_of(std::string_view name) {
  std::string path;
  for (size_t begin = 0; begin < name.size();) {
    const size_t end = std::min(name.find('.', begin), name.size());
    path.insert(0, 1, '/').insert(0, name.substr(begin, end - begin));
    begin = end + 1;
  }
  return path;
}

}  // namespace

etcdserverpb::RangeRequest read_of(const std::string& key, const std::string& end) {
  etcdserverpb::RangeRequest request;
  request.set_key(key);
  request.set_range_end(end);
  request.set_serializable(true);
  return request;
}

etcdserverpb::RangeRequest read_of_prefix(const std::string& prefix) {
  etcdserverpb::RangeRequest request = client::prefix_request(prefix);
  request.set_serializable(true);
  return request;
}

Status ServiceFilter::add(std::string_view name, std::string_view value) {
  if (name != "service" && name != "tag" && name != "state") {
    return invalid_argument("unknown parameter " + std::string(name) +
                            "; filter by service, tag or state");
  }
  if (value.empty()) return Status();
  if (name == "service") {
    services.push_back(canonical_name(value));
  } else if (name == "tag") {
    if (value.contains(',')) {
      return invalid_argument("tag must not contain a comma; repeat the parameter for each tag");
    }
    tags.emplace_back(value);
  } else {
    while (!value.empty()) {
      const std::string_view state = value.substr(0, value.find(','));
      if (state != "all" && !contains(kServiceStates, state)) {
        return invalid_argument(
            "state must be healthy, failing, drained, lost, unregistered or all");
      }
      states.emplace_back(state);
      value.remove_prefix(std::min(state.size() + 1, value.size()));
    }
  }
  return Status();
}

bool ServiceFilter::names(std::string_view state) const {
  return contains(states, state) || contains(states, "all");
}

bool ServiceFilter::matches(std::string_view service, const ServiceInstance& instance) const {
  if (!states.empty() && !names(instance.state)) return false;
  for (const std::string& tag : tags) {
    if (!contains(instance.tags, tag)) return false;
  }
  if (services.empty()) return true;
  const std::string name = canonical_name(service);
  const std::string suffix = '.' + canonical_name(domain);
  const size_t own_bytes = name.ends_with(suffix) ? name.size() - suffix.size() : 0;
  return std::any_of(services.begin(), services.end(), [&](const std::string& wanted) {
    return wanted.size() >= own_bytes && (name + '.').starts_with(wanted + '.');
  });
}

Reads ServiceFilter::reads_below(const std::string& prefix) const {
  const std::string zone = canonical_name(domain) + '.';
  const auto names_zone = [&](const std::string& name) { return zone.starts_with(name + '.'); };
  if (services.empty() || services.size() > kMaxSeparateServices || zone == "." ||
      std::ranges::any_of(services, names_zone)) {
    return {read_of_prefix(prefix)};
  }
  const std::string own = prefix + directory_of(zone);
  std::set<std::string> directories;
  for (const std::string& name : services) {
    if (!(name + '.').ends_with('.' + zone)) directories.insert(own + directory_of(name));
    // The name may also end in the first labels of the domain.
    for (size_t dot = name.find('.'); dot != std::string::npos; dot = name.find('.', dot + 1)) {
      if (names_zone(name.substr(dot + 1)))
        directories.insert(own + directory_of(name.substr(0, dot)));
    }
  }
  Reads reads = {read_of(prefix, own)};
  for (const std::string& directory : directories) {
    if (directory >= reads.back().range_end()) reads.push_back(read_of_prefix(directory));
  }
  reads.push_back(read_of(prefix_end(own), prefix_end(prefix)));
  return reads;
}

}  // namespace gatehouse::etcd
