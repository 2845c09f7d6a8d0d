#include "etcd/usage/disk_groups.h"

#include <algorithm>

namespace gatehouse::usage {
namespace {

// Of a group's name, beyond the requested prefix.
constexpr size_t kMaxGroupBytes = 256;

// A slash at the start is not a level: "/a" and "/a/" list the same directories.
std::string_view group_of(std::string_view suffix, uint64_t depth) {
  suffix = suffix.substr(0, kMaxGroupBytes);
  size_t slash = 0;
  for (uint64_t level = 0; level < depth; ++level) {
    slash = suffix.find('/', slash + 1);
    if (slash == std::string_view::npos) return suffix;
  }
  return suffix.substr(0, slash + 1);
}

void fill_row(gatehousepb::DiskUsageRow& row, const DiskGroups::Sizes& sizes) {
  row.set_keys(sizes.keys);
  row.set_live_bytes(sizes.live_bytes);
  row.set_history_revisions(sizes.history_revisions);
  row.set_history_bytes(sizes.history_bytes);
  row.set_writes(sizes.writes);
  row.set_written_bytes(sizes.written_bytes);
}

}  // namespace

void DiskGroups::Sizes::add(const Sizes& more) {
  keys += more.keys;
  live_bytes += more.live_bytes;
  history_revisions += more.history_revisions;
  history_bytes += more.history_bytes;
  writes += more.writes;
  written_bytes += more.written_bytes;
}

void DiskGroups::add(std::string_view key, const Sizes& sizes) {
  const std::string_view group = group_of(key.substr(request_.prefix().size()), request_.depth());
  if (const auto found = groups_.find(group); found != groups_.end())
    return found->second.add(sizes);
  if (fixed_) return other_.add(sizes);
  if (groups_.size() >= max_groups_) keep_largest(max_groups_ / 2, UINT64_MAX);
  groups_.emplace(group, sizes);
}

void DiskGroups::recount() {
  fixed_ = true;
  other_ = {};
  for (auto& [name, sizes] : groups_) sizes = {};
}

gatehousepb::DiskUsageResponse DiskGroups::finish(int64_t revision, uint64_t unexplained_bytes) {
  gatehousepb::DiskUsageResponse response;
  response.set_revision(revision);
  Sizes total;
  for (const auto& group : keep_largest(request_.limit(), unexplained_bytes)) {
    gatehousepb::DiskUsageRow& row = *response.add_rows();
    row.set_prefix(request_.prefix() + group->first);
    fill_row(row, group->second);
    total.add(group->second);
  }
  if (has_dropped()) fill_row(*response.mutable_other(), other_);
  total.add(other_);
  fill_row(*response.mutable_total(), total);
  return response;
}

std::vector<NameMap<DiskGroups::Sizes>::iterator> DiskGroups::keep_largest(
    size_t count, uint64_t unexplained_bytes) {
  const auto weight = [unexplained_bytes](const Sizes& sizes) {
    const uint64_t replaced = sizes.written_bytes - std::min(sizes.written_bytes, sizes.live_bytes);
    return sizes.bytes() + std::min(replaced, unexplained_bytes);
  };
  std::vector<NameMap<Sizes>::iterator> sorted;
  sorted.reserve(groups_.size());
  for (auto group = groups_.begin(); group != groups_.end(); ++group) sorted.push_back(group);
  std::sort(sorted.begin(), sorted.end(), [&weight](auto a, auto b) {
    if (weight(a->second) == weight(b->second)) return a->first < b->first;
    return weight(a->second) > weight(b->second);
  });
  for (; sorted.size() > count; sorted.pop_back()) {
    other_.add(sorted.back()->second);
    groups_.erase(sorted.back());
  }
  return sorted;
}

}  // namespace gatehouse::usage
