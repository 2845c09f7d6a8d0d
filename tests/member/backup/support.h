// A Target in memory, and members whose time and log a test controls.
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <map>

#include "member/backup/catalog.h"
#include "member/backup/log_shipper.h"

namespace gatehouse::backup {

inline constexpr uint64_t kTestStartMs = 1'700'000'000'000;

// Concurrent reads are safe.
class MemoryTarget final : public Target {
 public:
  Status put(const std::string& path, std::string bytes) override {
    if (before_put) GATEHOUSE_RETURN_IF_ERROR(before_put(path));
    objects[path] = std::move(bytes);
    return {};
  }
  Result<std::string> get(const std::string& path, size_t) override {
    if (!objects.contains(path)) return not_found(path);
    return objects.at(path);
  }
  Result<Listing> list(const std::string& directory) override {
    const std::string prefix = directory.empty() ? "" : directory + "/";
    Listing entries;
    for (const auto& [path, bytes] : objects) {
      if (!path.starts_with(prefix)) continue;
      const size_t slash = path.find('/', prefix.size());
      const std::string name = path.substr(prefix.size(), slash - prefix.size());
      if (!entries.empty() && entries.back().name == name) continue;
      entries.push_back({name, slash != std::string::npos, bytes.size()});
    }
    return entries;
  }
  Status remove(const std::string& path) override {
    objects.erase(path);
    return {};
  }
  void cancel() override {}

  std::map<std::string, std::string> objects;
  std::function<Status(const std::string& path)> before_put;
};

struct FakeMember final : Source {
  FakeMember(size_t rank, Target& target, const uint64_t& clock_ms,
             size_t buffer_bytes = LogBuffer::kDefaultMaxBytes)
      : state{.cluster_id = 1, .member_id = rank + 1, .rank = rank, .current = true},
        clock(clock_ms),
        buffer(buffer_bytes),
        shipper(*this, buffer, target, {}) {}

  void apply(std::string_view request) {
    const uint64_t index = ++state.applied_index;
    buffer.append({1, index, raft::EntryType::kNormal, raft::Payload(request)},
                  static_cast<int64_t>(index), clock);
  }

  MemberState member() const override { return state; }
  uint64_t now_ms() const override { return clock; }
  uint64_t random() override { return clock % 1000 * 10 + state.rank; }
  Status catch_up() override { return {}; }
  Status commit_marker() override {
    apply("marker");
    return {};
  }
  uint64_t changes_hash(int64_t, int64_t) const override { return 0; }

  MemberState state;
  const uint64_t& clock;
  LogBuffer buffer;
  LogShipper shipper;
};

}  // namespace gatehouse::backup
