// DiskGroups: the rows of `du` while they are counted, in bounded memory. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "etcd/usage/names.h"
#include "proto/usage.pb.h"

namespace gatehouse::usage {

inline constexpr size_t kMaxDiskGroups = 65'536;

class DiskGroups {
 public:
  struct Sizes {
    uint64_t keys = 0;
    uint64_t live_bytes = 0;
    uint64_t history_revisions = 0;
    uint64_t history_bytes = 0;
    uint64_t writes = 0;
    uint64_t written_bytes = 0;

    uint64_t bytes() const { return live_bytes + history_bytes; }
    void add(const Sizes& more);
  };

  // `request` is normalized.
  explicit DiskGroups(gatehousepb::DiskUsageRequest request, size_t max_groups = kMaxDiskGroups)
      : request_(std::move(request)), max_groups_(max_groups) {}

  // `key` has the requested prefix. If a new group does not fit, the smaller half is dropped into
  // one row. The others stay exact only if the keys come in order.
  void add(std::string_view key, const Sizes& sizes);
  bool has_dropped() const { return other_.bytes() > 0; }
  // Starts again from zero, and counts only the groups that it has now.
  void recount();

  // A group ranks by its bytes, plus what has been written beyond its live bytes. That may have been
  // compacted long ago, so at most `unexplained_bytes` of it count.
  gatehousepb::DiskUsageResponse finish(int64_t revision, uint64_t unexplained_bytes = 0);

 private:
  // Moves the others to other_, and returns those that remain, largest first.
  std::vector<NameMap<Sizes>::iterator> keep_largest(size_t count, uint64_t unexplained_bytes);

  const gatehousepb::DiskUsageRequest request_;
  const size_t max_groups_;
  NameMap<Sizes> groups_;  // by what follows the requested prefix
  Sizes other_;
  bool fixed_ = false;
};

}  // namespace gatehouse::usage
