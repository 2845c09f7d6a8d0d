#include "proxy/host/templates/input_feed.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <utility>

#include "proxy/host/declarations/record.h"

namespace gatehouse::templates {
namespace {

// `pairs` is by prefix, and `kept` by key.
Input input_of(const TemplateDeclaration& declared, const InputFeed::Options& options,
               const std::map<std::string, keys::Tree>& pairs, const Input::Values& kept) {
  Input input{
      .tags = declared.tags, .host_name = options.host_name, .host_address = options.host_address};
  const auto values_below = [&pairs](const std::string& prefix) {
    return sources::values_of(pairs.at(prefix), prefix);
  };
  const bool layered = std::set(declared.keys.begin(), declared.keys.end()).size() > 1;
  for (const std::string& prefix : declared.keys) {
    input.add_keys(prefix, values_below(options.key_namespace + prefix), layered,
                   declared.raw_prefixes);
  }
  for (const std::string& prefix : declared.keys) {
    const std::string full = options.key_namespace + prefix;
    if (input.keys_of(prefix).size() == pairs.at(full).size()) continue;
    input.note_exclusions(prefix, values_below(full));
  }
  for (const std::string& name : declared.services) {
    const std::string prefix = options.prefix_of_service(name);
    Input::Values records = values_below(prefix);
    for (const auto& [key, value] : kept) {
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

}  // namespace

std::string InputFeed::Options::prefix_of_service(const std::string& name) const {
  return agent::service_key(service_prefix, service_domain,
                            name == agent::kAllServices ? "" : name);
}

std::vector<std::string> InputFeed::Options::prefixes_of(
    const TemplateDeclaration& declared) const {
  std::vector<std::string> prefixes;
  prefixes.reserve(declared.keys.size() + declared.services.size());
  for (const std::string& key : declared.keys) prefixes.push_back(key_namespace + key);
  for (const std::string& name : declared.services) prefixes.push_back(prefix_of_service(name));
  return prefixes;
}

InputFeed::InputFeed(sources::Cluster& cluster, sources::MemoryLimit& limit, Options options,
                     Declarations declared, const sources::Sightings& saved,
                     std::function<void(Snapshots)> on_change)
    : options_(std::move(options)),
      declared_(std::move(declared)),
      on_change_(std::move(on_change)),
      prefixes_(cluster, limit, wanted_copies(saved),
                [this](const Copies& copies) { on_copies(copies); }) {
  for (const TemplateDeclaration& each : declared_) {
    for (const std::string& name : each.services) {
      service_prefixes_.insert(options_.prefix_of_service(name));
    }
  }
  if (options_.kept == nullptr || service_prefixes_.empty()) return;
  kept_.emplace(*options_.kept, std::bind_front(&InputFeed::is_live, this), [this] { send(); });
}

InputFeed::Copies InputFeed::wanted_copies(const sources::Sightings& saved) const {
  Copies copies;
  for (const TemplateDeclaration& each : declared_) {
    for (const std::string& prefix : options_.prefixes_of(each)) {
      sources::PrefixSet::Copy& copy = copies[prefix];
      if (each.raw_prefixes) copy.whole_names = false;
      if (saved.contains(prefix)) copy.sighting = saved.at(prefix);
    }
  }
  const auto all = copies.find(options_.prefix_of_service(std::string(agent::kAllServices)));
  if (all != copies.end()) {
    sources::Sightings& services = all->second.directories.emplace(saved);
    std::erase_if(services, [&](const auto& each) { return !each.first.starts_with(all->first); });
  }
  return copies;
}

Snapshot InputFeed::snapshot_of(const TemplateDeclaration& declared) const {
  Snapshot snapshot;
  std::map<std::string, keys::Tree> pairs;
  for (const std::string& prefix : options_.prefixes_of(declared)) {
    const sources::PrefixSet::Copy& copy = copies_.at(prefix);
    if (!copy.refusal.ok()) return {.error = copy.refusal};
    if (copy.sighting) snapshot.sightings[prefix] = *copy.sighting;
    if (copy.directories) snapshot.sightings.merge(sources::Sightings(*copy.directories));
    snapshot.modified = std::max(snapshot.modified, copy.modified);
    pairs[prefix] = copy.pairs;
  }
  snapshot.input = std::bind_front(input_of, declared, options_, std::move(pairs),
                                   declared.services.empty() ? Input::Values() : kept_records_);
  return snapshot;
}

void InputFeed::on_copies(const Copies& copies) {
  for (const auto& [prefix, copy] : copies) {
    if (!copy.changed) continue;
    const keys::Tree before = std::exchange(copies_[prefix], copy).pairs;
    if (!kept_ || !service_prefixes_.contains(prefix) || !copy.refusal.ok()) continue;
    kept_->use(std::string_view(prefix).substr(0, prefix.size() - 1),
               sources::KeptInstances::Use::kLasting);
    before.diff(copy.pairs, [this, &now = copy.pairs](const keys::Entry& entry, bool added) {
      if (added) return kept_->on_put(entry.key());
      if (now.find(entry.key()) == nullptr) kept_->on_deleted(entry.key(), entry.value());
    });
  }
  send();
}

bool InputFeed::is_live(const std::string& key) const {
  return std::ranges::any_of(
      copies_, [&key](const auto& each) { return each.second.pairs.find(key) != nullptr; });
}

void InputFeed::send() {
  // A restarted proxy must not drop the instances that its predecessor has kept.
  if (copies_.empty() || (!started_ && kept_ && !kept_->settled())) return;
  started_ = true;
  Input::Values kept;
  if (kept_) kept_->visit([&](const auto& key, const auto& value) { kept.emplace(key, value); });
  const bool kept_changed = std::exchange(kept_records_, kept) != kept;
  Snapshots snapshots;
  for (const TemplateDeclaration& each : declared_) {
    const auto has_changed = [this](const std::string& prefix) {
      return copies_.at(prefix).changed;
    };
    if ((kept_changed && !each.services.empty()) ||
        std::ranges::any_of(options_.prefixes_of(each), has_changed)) {
      snapshots[each.destination] = snapshot_of(each);
    }
  }
  for (auto& [prefix, copy] : copies_) copy.changed = false;
  if (!snapshots.empty()) on_change_(std::move(snapshots));
}

std::vector<Declarations> join_by_prefix(const std::vector<Declarations>& groups,
                                         const InputFeed::Options& options) {
  std::vector<Declarations> joined = groups;
  std::map<std::string, size_t> place_of;  // by prefix
  for (size_t place = 0; place < joined.size(); ++place) {
    Declarations& own = joined[place];
    // It grows by each earlier group that has one of its prefixes.
    for (size_t next = 0; next < own.size(); ++next) {
      for (const std::string& prefix : options.prefixes_of(own[next])) {
        const size_t other =
            std::exchange(place_of.try_emplace(prefix, place).first->second, place);
        if (other == place) continue;
        std::ranges::move(std::exchange(joined[other], {}), std::back_inserter(own));
      }
    }
  }
  std::erase(joined, Declarations());
  return joined;
}

}  // namespace gatehouse::templates
