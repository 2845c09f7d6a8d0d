// A Target in memory, with hooks that observe or fail its calls.
#pragma once

#include <functional>
#include <map>

#include "member/backup/target.h"

namespace gatehouse::backup {

// Concurrent reads are safe.
class MemoryTarget final : public Target {
 public:
  Status put(const std::string& path, std::string bytes) override {
    if (before_put) GATEHOUSE_RETURN_IF_ERROR(before_put(path));
    objects[path] = std::move(bytes);
    return after_change ? after_change(path) : Status();
  }
  Result<std::string> get(const std::string& path, size_t) override {
    if (before_read) GATEHOUSE_RETURN_IF_ERROR(before_read(path));
    if (!objects.contains(path)) return not_found(path);
    return objects.at(path);
  }
  Result<Listing> list(const std::string& directory, const std::string& start_after) override {
    if (before_read) GATEHOUSE_RETURN_IF_ERROR(before_read(directory));
    const std::string prefix = directory.empty() ? "" : directory + "/";
    if (on_list) on_list(prefix, start_after);
    Listing entries;
    for (auto at = objects.upper_bound(prefix + start_after); at != objects.end(); ++at) {
      const auto& [path, bytes] = *at;
      if (!path.starts_with(prefix)) break;
      const size_t slash = path.find('/', prefix.size());
      const std::string name = path.substr(prefix.size(), slash - prefix.size());
      if (!entries.empty() && entries.back().name == name) continue;
      entries.push_back({name, slash != std::string::npos, bytes.size()});
    }
    return entries;
  }
  Status remove(const std::string& path) override {
    if (before_remove) GATEHOUSE_RETURN_IF_ERROR(before_remove(path));
    objects.erase(path);
    return after_change ? after_change(path) : Status();
  }
  void cancel() override {}

  std::map<std::string, std::string> objects;
  std::function<Status(const std::string&path)> before_put, before_read, before_remove,
      after_change;
  std::function<void(const std::string& prefix, const std::string& start_after)> on_list;
};

}  // namespace gatehouse::backup
