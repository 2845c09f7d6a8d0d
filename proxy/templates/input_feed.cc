#include "proxy/templates/input_feed.h"

#include <utility>

#include "proxy/local_services/record.h"

namespace gatehouse::templates {

InputFeed::InputFeed(upstream::Upstream& upstream, const Options& options,
                     TemplateDeclaration declared, std::function<void(Input input)> on_input)
    : declared_(std::move(declared)),
      on_input_(std::move(on_input)),
      timer_(upstream.executor(), [this] { send(); }) {
  const auto on_change = [this] {
    constexpr uint64_t kGatherMs = 100;  // a burst of changes costs one copy of the input
    if (!timer_.armed()) timer_.arm(kGatherMs);
  };
  for (const std::string& prefix : declared_.keys) {
    keys_.try_emplace(prefix, upstream, options.key_namespace + prefix, on_change);
  }
  for (const std::string& name : declared_.services) {
    services_.try_emplace(
        name, upstream,
        local_services::service_key(options.service_prefix, options.service_domain,
                                    name == local_services::kAllServices ? "" : name),
        on_change);
  }
}

void InputFeed::send() {
  bool complete = true;
  for (const auto* copies : {&keys_, &services_}) {
    for (const auto& [name, copy] : *copies) {
      if (!copy.refusal().ok()) return on_input_({.error = copy.refusal()});
      complete = complete && copy.listed();
    }
  }
  if (!complete) return;
  Input input{.tags = declared_.tags};
  for (const std::string& prefix : declared_.keys) {
    input.add_keys(prefix, keys_.at(prefix).values(), /*layered=*/keys_.size() > 1,
                   declared_.raw_prefixes);
  }
  for (const auto& [prefix, copy] : keys_) input.note_exclusions(prefix, copy.values());
  for (const auto& [name, copy] : services_) {
    if (name == local_services::kAllServices) {
      input.add_all_services(copy.values());
    } else {
      input.services[name] = copy.values();
    }
  }
  on_input_(std::move(input));
}

}  // namespace gatehouse::templates
