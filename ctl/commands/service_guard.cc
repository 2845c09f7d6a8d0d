#include "ctl/commands/service_guard.h"

#include <chrono>
#include <set>
#include <thread>

namespace gatehouse::ctl {

Exit DrainGuard::start(const std::vector<JsonValue>& instances) {
  for (const JsonValue& instance : instances) {
    // Until its first check, a record from before the proxy's restart may be serving.
    const bool serves = !instance["drained"].is_true() && instance["state"].text() != "unhealthy";
    if (serves) guarded_.push_back(instance);
  }
  bool listed = false;
  return count(listed);
}

// A list from a mirror may be older than the drain. One that lacks our instances is not.
Exit DrainGuard::check() {
  const auto deadline = std::chrono::steady_clock::now() + proxy_.options().command_timeout;
  while (true) {
    bool listed = false;
    CTL_RETURN_IF_FAILED(count(listed));
    if (!listed || std::chrono::steady_clock::now() >= deadline) return {};
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
  }
}

Exit DrainGuard::count(bool& listed) {
  std::set<std::string> names;
  std::set<std::string> leaving;
  std::set<std::string> own_names;  // after a change, their records have their former addresses
  for (const JsonValue& instance : guarded_) {
    if (instance["address"].text().empty()) {
      return {kExitError, "not drained: the proxy does not know this host's address yet"};
    }
    names.insert(instance["name"].text());
    leaving.insert(instance["address"].text());
    own_names.insert(name_in_use(instance) + '.' + instance["name"].text());
  }
  for (const std::string& name : names) {
    std::string path = "/cluster/services?state=healthy";
    add_parameter(path, "service", name);
    JsonValue page;
    CTL_RETURN_IF_FAILED(proxy_.send({.path = path}, page));
    if (proxy_.saw_stale_list()) {
      return {kExitError, "not drained: --min-healthy needs a current list of " + name};
    }
    std::set<std::string> addresses;  // a renamed host may have two records
    for (const JsonValue& each : page["instances"].elements()) {
      if (each["service"].text() != name) continue;
      const bool own = leaving.contains(each["address"].text()) ||
                       own_names.contains(each["instance"].text() + '.' + name);
      listed = listed || own;
      if (!own) addresses.insert(each["address"].text());
    }
    const uint64_t others = addresses.size();
    if (others < min_healthy_) {
      return {kExitError, "not drained: " + name + " would have " + std::to_string(others) +
                              " healthy instance" + (others == 1 ? "" : "s") +
                              ", and --min-healthy is " + std::to_string(min_healthy_)};
    }
  }
  return {};
}

}  // namespace gatehouse::ctl
