#include "proxy/host/templates/templates.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace gatehouse::templates {

Templates::Templates(upstream::Upstream& upstream, Options options, metrics::Registry& registry,
                     FailingFiles& failing)
    : upstream_(upstream),
      options_(std::move(options)),
      metrics_(registry),
      failing_(failing),
      context_{thread_[0], commands_, metrics_, upstream.logger(),
               [this](const std::string& destination, const Status& status) {
                 failing_.set(destination, !status.ok());
                 const MutexLock lock(mutex_);
                 results_[destination] = status;
               }} {}

Templates::~Templates() {
  declare({});
  thread_.join();
}

void Templates::declare(const std::vector<TemplateDeclaration>& declared) {
  const std::vector<std::vector<TemplateDeclaration>> wanted = group_by_reload(declared);
  std::erase_if(groups_, [&](const auto& group) {
    if (std::count(wanted.begin(), wanted.end(), group.second.declared) > 0) return false;
    thread_[0].post([this, removed = group.second.declared] {
      files_.erase(removed.front().destination);
      for (const TemplateDeclaration& each : removed) failing_.set(each.destination, false);
      const MutexLock lock(mutex_);
      for (const TemplateDeclaration& each : removed) results_.erase(each.destination);
    });
    return true;
  });
  for (const std::vector<TemplateDeclaration>& group : wanted) {
    if (!groups_.contains(group.front().destination)) add_group(group);
  }
}

void Templates::set_host_address(const std::string& address) {
  options_.host_address = address;
  for (auto& [name, group] : groups_) {
    if (group.feed) group.feed->set_host_address(address);
  }
}

void Templates::add_group(const std::vector<TemplateDeclaration>& declared) {
  const std::string& name = declared.front().destination;
  Group& group = groups_[name];
  group.declared = declared;
  // Each input is a full copy, so a newer one replaces any that the thread has not taken yet.
  const auto forward = [this, name, pending = std::make_shared<Inputs>()](Inputs inputs) {
    {
      const MutexLock lock(mutex_);
      pending->swap(inputs);
      pending->merge(inputs);
    }
    thread_[0].post([this, name, pending] {
      MutexLock lock(mutex_);
      Inputs latest = std::exchange(*pending, {});
      lock.unlock();
      files_.at(name).set_inputs(std::move(latest));
    });
  };
  const auto start_feed = group.lifetime.guard_on(
      upstream_.executor(), [this, &group, forward](const Sightings& saved) {
        group.feed.emplace(upstream_, options_, group.declared, saved, forward);
      });
  thread_[0].post([this, name, declared, start_feed] {
    files_.try_emplace(name, context_, declared);
    Sightings saved;
    for (const TemplateDeclaration& each : declared) saved.merge(load_sightings(each.destination));
    start_feed(std::move(saved));
  });
}

void Templates::describe(debug::Part& part) const {
  std::map<std::string, std::string> sources;
  for (const auto& [name, group] : groups_) {
    for (const TemplateDeclaration& each : group.declared) sources[each.destination] = each.source;
  }
  const MutexLock lock(mutex_);
  for (const auto& [destination, source] : sources) {
    if (!part.item()) continue;
    part.add("destination", destination).add("template", source);
    const auto result = results_.find(destination);
    if (result == results_.end() || result->second.ok()) {
      part.add("state", result == results_.end() ? "waiting" : "current").add("error", "");
    } else {
      // The output of a failed command may quote the values of keys.
      part.add("state", "failing").add_key("error", result->second.message());
    }
  }
}

}  // namespace gatehouse::templates
