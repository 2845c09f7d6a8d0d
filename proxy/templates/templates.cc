#include "proxy/templates/templates.h"

#include <algorithm>
#include <utility>

namespace gatehouse::templates {

Templates::Templates(upstream::Upstream& upstream, Options options, metrics::Registry& registry)
    : upstream_(upstream),
      options_(std::move(options)),
      metrics_(registry),
      context_{thread_[0], commands_, metrics_, upstream.logger(),
               [this](const std::string& destination, const Status& status) {
                 const MutexLock lock(mutex_);
                 results_[destination] = status;
               }} {}

Templates::~Templates() {
  declare({});
  thread_.join();
}

void Templates::declare(const std::vector<TemplateDeclaration>& declared) {
  std::erase_if(feeds_, [&](const auto& feed) {
    if (std::count(declared.begin(), declared.end(), feed.second.declared()) > 0) return false;
    thread_[0].post([this, path = feed.first] {
      files_.erase(path);
      const MutexLock lock(mutex_);
      results_.erase(path);
    });
    return true;
  });
  for (const TemplateDeclaration& each : declared) {
    const std::string& path = each.destination;
    if (feeds_.contains(path)) continue;
    thread_[0].post([this, each] { files_.try_emplace(each.destination, context_, each); });
    feeds_.try_emplace(path, upstream_, options_, each, [this, path](Input input) {
      thread_[0].post([this, path, input = std::move(input)]() mutable {
        files_.at(path).set_input(std::move(input));
      });
    });
  }
}

void Templates::describe(debug::Part& part) const {
  const MutexLock lock(mutex_);
  for (const auto& [destination, feed] : feeds_) {
    if (!part.item()) continue;
    part.add("destination", destination).add("template", feed.declared().source);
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
