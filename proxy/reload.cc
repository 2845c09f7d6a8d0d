#include "proxy/reload.h"

#include <algorithm>
#include <utility>
#include <variant>

namespace gatehouse::proxy {

namespace {

using Effective = std::vector<std::pair<std::string, std::string>>;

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
    const std::string message = exit->text.substr(0, exit->text.find('\n'));
    LOG_ERROR(logger_, "the changed configuration has a mistake; the running one stays",
              {"file", file_}, {"error", message});
    return;
  }
  apply(std::get<Options>(parsed));
}

// By its looks, each second.
void Reload::look() {
  timer_.arm(kLookMs);
  // One that is away is about to be replaced, or a mistake that the next start will tell of.
  const FileState state = file_state(file_);
  if (state != seen_ && state.exists()) now();
}

void Reload::apply(const Options& options) {
  for (const std::string& warning : options.ignored_settings) LOG_WARN(logger_, warning);
  const Effective before = std::exchange(effective_, options.effective);
  std::vector<std::string> changed = difference(before, effective_);
  const auto take = [&](const std::string& name) { return std::erase(changed, name) > 0; };
  const bool by_debug = take("debug");
  if (take("log-level") || by_debug) {
    logger_.set_level(options.log.level);
    LOG_WARN(logger_, "changed the log level", {"log-level", log::level_name(options.log.level)});
  }
  if (take("endpoints")) set_endpoints("", options);
  for (const Options::Route& route : options.routes) {
    const std::string name = "routes." + route.name + ".endpoints";
    // A new route waits as a whole.
    if (has(before, name) && take(name)) set_endpoints(route.name, route);
  }
  if (!changed.empty()) {
    LOG_WARN(logger_, "these options take effect at the next start", {"file", file_},
             {"options", changed});
  }
}

void Reload::set_endpoints(const std::string& route, const Destination& destination) {
  const Status status = hooks_.set_endpoints(route, destination);
  if (status.ok()) {
    LOG_INFO(logger_, "changed the endpoints", {"route", route},
             {"endpoints", destination.endpoints});
  } else {
    LOG_ERROR(logger_, "the endpoints cannot change while the proxy runs", {"route", route},
              {"endpoints", destination.endpoints}, {"error", status.message()});
  }
}

}  // namespace gatehouse::proxy
