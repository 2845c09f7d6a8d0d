#include "member/usage/disk_usage.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "etcd/key_value.h"
#include "etcd/usage/names.h"

namespace gatehouse::usage {
namespace {

// A view keeps database pages from being reused, so it is renewed after this many rows.
constexpr size_t kRowsPerView = 50'000;
// Of a group's name, beyond the requested prefix.
constexpr size_t kMaxGroupBytes = 256;

struct Sizes {
  uint64_t keys = 0;
  uint64_t live_bytes = 0;
  uint64_t history_revisions = 0;
  uint64_t history_bytes = 0;

  uint64_t bytes() const { return live_bytes + history_bytes; }
  void add(const Sizes& more) {
    keys += more.keys;
    live_bytes += more.live_bytes;
    history_revisions += more.history_revisions;
    history_bytes += more.history_bytes;
  }
  void copy_to(gatehousepb::DiskUsageRow& row) const {
    row.set_keys(keys);
    row.set_live_bytes(live_bytes);
    row.set_history_revisions(history_revisions);
    row.set_history_bytes(history_bytes);
  }
};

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

class DiskScan {
 public:
  DiskScan(const mvcc::Store& store, const gatehousepb::DiskUsageRequest& request,
           size_t max_groups)
      : store_(store), request_(request), max_groups_(max_groups) {}

  Result<gatehousepb::DiskUsageResponse> run(const std::function<bool()>& wanted) {
    GATEHOUSE_RETURN_IF_ERROR(scan(wanted));
    if (other_.bytes() > 0) {
      groups_fixed_ = true;
      other_ = {};
      for (auto& [name, sizes] : groups_) sizes = {};
      GATEHOUSE_RETURN_IF_ERROR(scan(wanted));
    }
    gatehousepb::DiskUsageResponse response;
    response.set_revision(revision_);
    Sizes total;
    for (const auto& group : keep_largest(request_.limit())) {
      gatehousepb::DiskUsageRow& row = *response.add_rows();
      row.set_prefix(request_.prefix() + group->first);
      group->second.copy_to(row);
      total.add(group->second);
    }
    if (other_.bytes() > 0) other_.copy_to(*response.mutable_other());
    total.add(other_);
    total.copy_to(*response.mutable_total());
    return response;
  }

 private:
  Status scan(const std::function<bool()>& wanted) {
    for (int64_t next = 0; next <= revision_;) {
      if (!wanted()) return Status(StatusCode::kCanceled, "context canceled");
      // After a compaction, only the old view still has the rows.
      std::shared_ptr<const mvcc::View> latest = store_.view();
      if (latest->compacted() == view_->compacted() && latest->revision() >= revision_) {
        view_ = std::move(latest);
      }
      size_t rows = 0;
      int64_t previous = 0;
      const bool intact = view_->history(
          std::exchange(next, revision_ + 1), revision_, [&](const mvcc::View::Row& row) {
            if (++rows > kRowsPerView && row.revision.main != previous) {
              next = row.revision.main;
              return false;
            }
            previous = row.revision.main;
            count(row);
            return true;
          });
      if (!intact) return backend::damage_error("the history cannot be read");
    }
    return Status();
  }

  void count(const mvcc::View::Row& row) {
    etcd::KeyValue pair;
    if (!etcd::parse_key_value(row.record, pair) || !pair.key.starts_with(request_.prefix()))
      return;
    if (pair.key.empty()) return;  // the row with which a restore bumps the revision
    items_.clear();
    view_->items(pair.key, "", revision_, 1, items_);
    const uint64_t bytes = pair.key.size() + pair.value.size();
    const bool live = !items_.empty() && items_[0].modified == row.revision;
    sizes_of(group_of(pair.key.substr(request_.prefix().size()), request_.depth()))
        .add(live ? Sizes{.keys = 1, .live_bytes = bytes}
                  : Sizes{.history_revisions = 1, .history_bytes = bytes});
  }

  Sizes& sizes_of(std::string_view group) {
    if (const auto found = groups_.find(group); found != groups_.end()) return found->second;
    if (groups_fixed_) return other_;
    if (groups_.size() >= max_groups_) keep_largest(max_groups_ / 2);
    return groups_[std::string(group)];
  }

  // Moves the others to other_, and returns those that remain, largest first.
  std::vector<NameMap<Sizes>::iterator> keep_largest(size_t count) {
    std::vector<NameMap<Sizes>::iterator> sorted;
    sorted.reserve(groups_.size());
    for (auto group = groups_.begin(); group != groups_.end(); ++group) sorted.push_back(group);
    std::sort(sorted.begin(), sorted.end(), [](auto a, auto b) {
      if (a->second.bytes() == b->second.bytes()) return a->first < b->first;
      return a->second.bytes() > b->second.bytes();
    });
    for (; sorted.size() > count; sorted.pop_back()) {
      other_.add(sorted.back()->second);
      groups_.erase(sorted.back());
    }
    return sorted;
  }

  const mvcc::Store& store_;
  const gatehousepb::DiskUsageRequest& request_;
  const size_t max_groups_;
  std::shared_ptr<const mvcc::View> view_ = store_.view();
  const int64_t revision_ = view_->revision();
  NameMap<Sizes> groups_;  // by what follows the requested prefix
  Sizes other_;
  bool groups_fixed_ = false;
  std::vector<mvcc::Item> items_;
};

}  // namespace

Result<gatehousepb::DiskUsageResponse> measure_disk_usage(
    const mvcc::Store& store, const gatehousepb::DiskUsageRequest& request,
    const std::function<bool()>& wanted, size_t max_groups) {
  return DiskScan(store, request, max_groups).run(wanted);
}

}  // namespace gatehouse::usage
