#include "proxy/host/templates/templates.h"

#include <algorithm>
#include <utility>

#include "proxy/host/templates/origin_file.h"

namespace gatehouse::templates {

Templates::Templates(sources::Cluster& cluster, sources::MemoryLimit& limit, Options options,
                     metrics::Registry& registry, FailingFiles& failing)
    : cluster_(cluster),
      limit_(limit),
      options_(std::move(options)),
      metrics_(registry),
      failing_(failing),
      context_{thread_[0], commands_, metrics_, cluster.logger(),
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
  const std::vector<Declarations> before = std::exchange(groups_, group_by_reload(declared));
  std::vector<Declarations> joined = join_by_prefix(groups_, options_);
  // A feed that is still wanted goes on, and the rest of `joined` is new.
  feeds_.remove_if([&joined](const Feed& feed) { return std::erase(joined, feed.declared) == 0; });
  for (const Declarations& group : before) {
    if (std::ranges::count(groups_, group) == 0) remove_group(group);
  }
  for (const Declarations& group : groups_) {
    if (std::ranges::count(before, group) > 0) continue;
    thread_[0].post(
        [this, group] { files_.try_emplace(group.front().destination, context_, group); });
  }
  for (const Declarations& each : joined) add_feed(each);
}

void Templates::set_host_address(const std::string& address) {
  options_.host_address = address;
  for (Feed& feed : feeds_) {
    if (feed.inputs) feed.inputs->set_host_address(address);
  }
}

void Templates::remove_group(const Declarations& group) {
  thread_[0].post([this, group] {
    files_.erase(group.front().destination);
    for (const TemplateDeclaration& each : group) failing_.set(each.destination, false);
    const MutexLock lock(mutex_);
    for (const TemplateDeclaration& each : group) results_.erase(each.destination);
  });
}

void Templates::add_feed(const Declarations& declared) {
  Feed& feed = feeds_.emplace_back();
  feed.declared = declared;
  const auto start =
      feed.lifetime.guard_on(cluster_.executor(), [this, &feed](const Sightings& saved) {
        feed.inputs.emplace(cluster_, limit_, options_, feed.declared, saved,
                            std::bind_front(&Templates::forward, this));
      });
  thread_[0].post([declared, start] {
    Sightings saved;
    for (const TemplateDeclaration& each : declared) saved.merge(load_sightings(each.destination));
    start(std::move(saved));
  });
}

// A newer snapshot replaces one that the thread has not taken yet, which would keep old keys alive.
void Templates::forward(Snapshots snapshots) {
  {
    const MutexLock lock(mutex_);
    pending_.swap(snapshots);
    pending_.merge(snapshots);
  }
  thread_[0].post([this] {
    MutexLock lock(mutex_);
    const Snapshots latest = std::exchange(pending_, {});
    lock.unlock();
    for (auto& [name, files] : files_) files.set_snapshots(latest);
  });
}

void Templates::describe(debug::Part& part) const {
  std::map<std::string, std::string> sources;
  for (const Declarations& group : groups_) {
    for (const TemplateDeclaration& each : group) sources[each.destination] = each.source;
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
