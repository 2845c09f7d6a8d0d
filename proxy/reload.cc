#include "proxy/reload.h"

#include <algorithm>
#include <utility>
#include <variant>

namespace gatehouse::proxy {

namespace {

using Effective = std::vector<std::pair<std::string, std::string>>;

// By route; "" is for the requests that no route takes.
std::map<std::string, Destination> destinations_of(const Options& options) {
  std::map<std::string, Destination> destinations = {{"", options}};
  for (const Options::Route& route : options.routes) destinations.emplace(route.name, route);
  return destinations;
}

std::string option_name(const std::string& route, const std::string& option) {
  return route.empty() ? option : "routes." + route + "." + option;
}

// Credentials must not reach a cluster for which they are not meant.
bool is_same_cluster(const Destination& running, const Destination& wanted) {
  return running.discovery_srv == wanted.discovery_srv &&
         running.discovery_srv_name == wanted.discovery_srv_name &&
         (running.endpoints == wanted.endpoints ||
          std::ranges::find_first_of(running.endpoints, wanted.endpoints) !=
              running.endpoints.end());
}

bool has(const Effective& effective, const std::string& name) {
  return std::any_of(effective.begin(), effective.end(),
                     [&](const auto& each) { return each.first == name; });
}

// The options that have another value, and those of routes that came or went.
std::vector<std::string> difference(const Effective& before, const Effective& now) {
  std::vector<std::string> names;
  for (const auto& each : now) {
    if (std::find(before.begin(), before.end(), each) == before.end()) names.push_back(each.first);
  }
  for (const auto& [name, value] : before) {
    if (!has(now, name)) names.push_back(name);
  }
  return names;
}

}  // namespace

Reload::Reload(env::Executor& executor, const Options& options, Hooks hooks, log::Logger logger)
    : file_(options.config_file),
      hooks_(std::move(hooks)),
      logger_(std::move(logger)),
      effective_(options.effective),
      running_(destinations_of(options)),
      seen_(file_state(file_)),
      timer_(executor, [this] { look(); }) {
  if (!file_.empty()) timer_.arm(kLookMs);
}

void Reload::now() {
  if (file_.empty()) {
    LOG_WARN(logger_, "there is no --config-file to read again");
    return;
  }
  seen_ = file_state(file_);
  const ParsedOptions parsed = hooks_.parse();
  if (const auto* exit = std::get_if<config::Exit>(&parsed)) {
    for (const std::string& warning : exit->warnings) LOG_WARN(logger_, warning);
    return refuse(exit->text.substr(0, exit->text.find('\n')));
  }
  apply(std::get<Options>(parsed));
}

void Reload::refuse(const std::string& error) const {
  LOG_ERROR(logger_, "the changed configuration has a mistake; the running one stays",
            {"file", file_}, {"error", error});
}

// By its looks, each second.
void Reload::look() {
  timer_.arm(kLookMs);
  // One that is away is about to be replaced, or a mistake that the next start will tell of.
  const FileState state = file_state(file_);
  if (state != seen_ && state.exists()) now();
}

void Reload::apply(const Options& options) {
  const std::map<std::string, Destination> wanted = destinations_of(options);
  for (const auto& [route, running] : running_) {
    const auto found = wanted.find(route);
    if (found == wanted.end() || !running.endpoints_given || found->second.endpoints_given)
      continue;
    return refuse(option_name(route, "endpoints") +
                  " is not set; restore it, or restart the proxy to do without it");
  }
  const Effective before = std::exchange(effective_, options.effective);
  std::vector<std::string> changed = difference(before, effective_);
  const auto take = [&](const std::string& name) { return std::erase(changed, name) > 0; };
  const bool by_debug = take("debug");
  if (take("log-level") || by_debug) {
    logger_.set_level(options.log.level);
    LOG_WARN(logger_, "changed the log level", {"log-level", log::level_name(options.log.level)});
  }
  for (const auto& [route, destination] : wanted) {
    // A new route waits as a whole.
    if (running_.contains(route)) change_route(route, destination, changed);
  }
  if (!changed.empty()) {
    LOG_WARN(logger_, "these options take effect at the next start", {"file", file_},
             {"options", changed});
  }
}

void Reload::change_route(const std::string& route, const Destination& wanted,
                          std::vector<std::string>& changed) {
  Destination& running = running_.at(route);
  // Options::effective masks these, so it does not show whether they have changed.
  for (const char* option : {"user", "password"}) std::erase(changed, option_name(route, option));
  if (running.user != wanted.user || running.password != wanted.password) {
    if (running.user.empty() || wanted.user.empty() || !is_same_cluster(running, wanted)) {
      changed.push_back(option_name(route, "user"));
    } else {
      hooks_.set_account(route, wanted);
      running.user = wanted.user;
      running.password = wanted.password;
      LOG_INFO(logger_, "changed the user and password", {"route", route}, {"user", wanted.user});
    }
  }
  std::erase(changed, option_name(route, "endpoints"));
  if (running.endpoints != wanted.endpoints) set_endpoints(route, wanted);
}

void Reload::set_endpoints(const std::string& route, const Destination& wanted) {
  const Status status = hooks_.set_endpoints(route, wanted);
  if (status.ok()) {
    Destination& running = running_.at(route);
    running.endpoints = wanted.endpoints;
    running.endpoints_given = wanted.endpoints_given;
    LOG_INFO(logger_, "changed the endpoints", {"route", route}, {"endpoints", wanted.endpoints});
  } else {
    LOG_ERROR(logger_, "the endpoints cannot change while the proxy runs", {"route", route},
              {"endpoints", wanted.endpoints}, {"error", status.message()});
  }
}

}  // namespace gatehouse::proxy
