#include "proxy/host/templates/input_feed.h"

#include <algorithm>
#include <utility>

#include "proxy/host/declarations/record.h"

namespace gatehouse::templates {

InputFeed::InputFeed(upstream::Upstream& upstream, Options options,
                     std::vector<TemplateDeclaration> declared, const Sightings& saved,
                     std::function<void(Inputs inputs)> on_inputs)
    : options_(std::move(options)),
      declared_(std::move(declared)),
      on_inputs_(std::move(on_inputs)),
      prefixes_(upstream, wanted_copies(saved),
                [this](const PrefixSet::Copies& copies) { on_copies(copies); }) {
  for (const TemplateDeclaration& each : declared_) {
    for (const std::string& name : each.services) service_prefixes_.insert(prefix_of_service(name));
  }
  if (options_.kept == nullptr || service_prefixes_.empty()) return;
  kept_.emplace(*options_.kept, std::bind_front(&InputFeed::is_live, this), [this] { send(); });
}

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

Input InputFeed::input_of(const TemplateDeclaration& declared) const {
  Input input{.tags = declared.tags,
              .host_name = options_.host_name,
              .host_address = options_.host_address};
  for (const std::string& prefix : prefixes_of(declared)) {
    const PrefixSet::Copy& copy = copies_.at(prefix);
    if (!copy.refusal.ok()) return {.error = copy.refusal};
    if (copy.sighting) input.sightings[prefix] = *copy.sighting;
    if (copy.directories) input.sightings.merge(Sightings(*copy.directories));
    input.modified = std::max(input.modified, copy.modified);
  }
  const bool layered = std::set(declared.keys.begin(), declared.keys.end()).size() > 1;
  for (const std::string& prefix : declared.keys) {
    input.add_keys(prefix, copies_.at(options_.key_namespace + prefix).values, layered,
                   declared.raw_prefixes);
  }
  for (const std::string& prefix : declared.keys) {
    input.note_exclusions(prefix, copies_.at(options_.key_namespace + prefix).values);
  }
  for (const std::string& name : declared.services) {
    const std::string prefix = prefix_of_service(name);
    Input::Values records = copies_.at(prefix).values;
    for (const auto& [key, value] : kept_records_) {
      if (key.starts_with(prefix)) records.emplace(key.substr(prefix.size()), value);
    }
    if (name == agent::kAllServices) {
      input.add_all_services(records);
    } else {
      input.services[name] = std::move(records);
    }
  }
  return input;
}

void InputFeed::on_copies(const PrefixSet::Copies& copies) {
  for (const auto& [prefix, copy] : copies) {
    if (!copy.changed) continue;
    const Input::Values before = std::exchange(copies_[prefix], copy).values;
    if (!kept_ || !service_prefixes_.contains(prefix)) continue;
    kept_->use(std::string_view(prefix).substr(0, prefix.size() - 1),
               kept::KeptInstances::Use::kLasting);
    for (const auto& [name, value] : before) {
      if (!copy.values.contains(name)) kept_->on_deleted(prefix + name, value);
    }
    for (const auto& [name, value] : copy.values) {
      if (!before.contains(name)) kept_->on_put(prefix + name);
    }
  }
  send();
}

bool InputFeed::is_live(const std::string& key) const {
  return std::ranges::any_of(copies_, [&](const auto& each) {
    return key.starts_with(each.first) &&
           each.second.values.contains(key.substr(each.first.size()));
  });
}

void InputFeed::send() {
  // A restarted proxy must not drop the instances that its predecessor has kept.
  if (copies_.empty() || (!started_ && kept_ && !kept_->settled())) return;
  started_ = true;
  Input::Values kept;
  if (kept_) kept_->visit([&](const auto& key, const auto& value) { kept.emplace(key, value); });
  const bool kept_changed = std::exchange(kept_records_, kept) != kept;
  Inputs inputs;
  for (const TemplateDeclaration& each : declared_) {
    const auto has_changed = [this](const std::string& prefix) {
      return copies_.at(prefix).changed;
    };
    if ((kept_changed && !each.services.empty()) ||
        std::ranges::any_of(prefixes_of(each), has_changed)) {
      inputs[each.destination] = input_of(each);
    }
  }
  for (auto& [prefix, copy] : copies_) copy.changed = false;
  if (!inputs.empty()) on_inputs_(std::move(inputs));
}

}  // namespace gatehouse::templates
