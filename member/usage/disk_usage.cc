#include "member/usage/disk_usage.h"

#include <memory>
#include <utility>
#include <vector>

#include "etcd/key_value.h"

namespace gatehouse::usage {
namespace {

// A view keeps database pages from being reused, so it is renewed after this many rows.
constexpr size_t kRowsPerView = 50'000;

class DiskScan {
 public:
  DiskScan(const mvcc::Store& store, const gatehousepb::DiskUsageRequest& request,
           size_t max_groups)
      : store_(store), request_(request), groups_(request, max_groups) {}

  Result<gatehousepb::DiskUsageResponse> run(const std::function<bool()>& wanted) {
    GATEHOUSE_RETURN_IF_ERROR(scan(wanted));
    if (groups_.has_dropped()) {
      groups_.recount();
      GATEHOUSE_RETURN_IF_ERROR(scan(wanted));
    }
    return groups_.finish(revision_);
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
    using Sizes = DiskGroups::Sizes;
    groups_.add(pair.key, live ? Sizes{.keys = 1, .live_bytes = bytes}
                               : Sizes{.history_revisions = 1, .history_bytes = bytes});
  }

  const mvcc::Store& store_;
  const gatehousepb::DiskUsageRequest& request_;
  DiskGroups groups_;
  std::shared_ptr<const mvcc::View> view_ = store_.view();
  const int64_t revision_ = view_->revision();
  std::vector<mvcc::Item> items_;
};

}  // namespace

Result<gatehousepb::DiskUsageResponse> measure_disk_usage(
    const mvcc::Store& store, const gatehousepb::DiskUsageRequest& request,
    const std::function<bool()>& wanted, size_t max_groups) {
  return DiskScan(store, request, max_groups).run(wanted);
}

}  // namespace gatehouse::usage
