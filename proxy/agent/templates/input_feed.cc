#include "proxy/agent/templates/input_feed.h"

#include <algorithm>
#include <utility>

#include "proxy/agent/declarations/record.h"

namespace gatehouse::templates {

InputFeed::InputFeed(upstream::Upstream& upstream, Options options,
                     std::vector<TemplateDeclaration> declared, const Sightings& saved,
                     std::function<void(Inputs inputs)> on_inputs)
    : options_(std::move(options)),
      declared_(std::move(declared)),
      on_inputs_(std::move(on_inputs)),
      prefixes_(upstream, wanted_copies(saved),
                [this](const PrefixSet::Copies& copies) { send(copies); }) {}

std::string InputFeed::prefix_of_service(const std::string& name) const {
  return agent::service_key(options_.service_prefix, options_.service_domain,
                            name == agent::kAllServices ? "" : name);
}

std::vector<std::string> InputFeed::prefixes_of(const TemplateDeclaration& declared) const {
  std::vector<std::string> prefixes;
  prefixes.reserve(declared.keys.size() + declared.services.size());
  for (const std::string& key : declared.keys) prefixes.push_back(options_.key_namespace + key);
  for (const std::string& name : declared.services) prefixes.push_back(prefix_of_service(name));
  return prefixes;
}

PrefixSet::Copies InputFeed::wanted_copies(const Sightings& saved) const {
  PrefixSet::Copies copies;
  for (const TemplateDeclaration& each : declared_) {
    for (const std::string& prefix : prefixes_of(each)) {
      PrefixSet::Copy& copy = copies[prefix];
      if (each.raw_prefixes) copy.whole_names = false;
      if (saved.contains(prefix)) copy.sighting = saved.at(prefix);
    }
  }
  const auto all = copies.find(prefix_of_service(std::string(agent::kAllServices)));
  if (all != copies.end()) {
    Sightings& services = all->second.directories.emplace(saved);
    std::erase_if(services, [&](const auto& each) { return !each.first.starts_with(all->first); });
  }
  return copies;
}

Input InputFeed::input_of(const TemplateDeclaration& declared,
                          const PrefixSet::Copies& copies) const {
  Input input{.tags = declared.tags,
              .host_name = options_.host_name,
              .host_address = options_.host_address};
  for (const std::string& prefix : prefixes_of(declared)) {
    const PrefixSet::Copy& copy = copies.at(prefix);
    if (!copy.refusal.ok()) return {.error = copy.refusal};
    if (copy.sighting) input.sightings[prefix] = *copy.sighting;
    if (copy.directories) input.sightings.merge(Sightings(*copy.directories));
    input.modified = std::max(input.modified, copy.modified);
  }
  const bool layered = std::set(declared.keys.begin(), declared.keys.end()).size() > 1;
  for (const std::string& prefix : declared.keys) {
    input.add_keys(prefix, copies.at(options_.key_namespace + prefix).values, layered,
                   declared.raw_prefixes);
  }
  for (const std::string& prefix : declared.keys) {
    input.note_exclusions(prefix, copies.at(options_.key_namespace + prefix).values);
  }
  for (const std::string& name : declared.services) {
    const Input::Values& records = copies.at(prefix_of_service(name)).values;
    if (name == agent::kAllServices) {
      input.add_all_services(records);
    } else {
      input.services[name] = records;
    }
  }
  return input;
}

void InputFeed::send(const PrefixSet::Copies& copies) const {
  Inputs inputs;
  for (const TemplateDeclaration& each : declared_) {
    const std::vector<std::string> prefixes = prefixes_of(each);
    if (std::any_of(prefixes.begin(), prefixes.end(),
                    [&](const std::string& prefix) { return copies.at(prefix).changed; })) {
      inputs[each.destination] = input_of(each, copies);
    }
  }
  if (!inputs.empty()) on_inputs_(std::move(inputs));
}

}  // namespace gatehouse::templates
