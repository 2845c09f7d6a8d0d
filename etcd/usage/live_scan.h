// LiveScan: `du` for members that do not have the Usage service. It reads the keys in pages, and so
// cannot see their history.
//
//   while (!scan.done()) call Range as scan.pager() says, and pass the outcome to scan.take()
//
// Pure; one thread at a time.
#pragma once

#include <string>
#include <string_view>

#include "common/base/prefix.h"
#include "etcd/client/pager.h"
#include "etcd/usage/disk_groups.h"

namespace gatehouse::usage {

class LiveScan {
 public:
  // `request` is normalized.
  explicit LiveScan(const gatehousepb::DiskUsageRequest& request)
      : prefix_(request.prefix()),
        pager_({prefix_.empty() ? std::string(1, '\0') : prefix_, prefix_end(prefix_)}),
        groups_(request) {
    pager_.start_small();
  }

  const client::Pager& pager() const { return pager_; }
  bool done() const { return pager_.done(); }

  // An error is final.
  Status take(const Status& outcome, std::string_view page) {
    if (!outcome.ok()) return pager_.shrink(outcome) ? Status() : outcome;
    const auto count = [this](const etcd::KeyValue& pair, std::string_view) {
      if (!pair.key.starts_with(prefix_)) return;
      groups_.add(pair.key, {.keys = 1, .live_bytes = pair.key.size() + pair.value.size()});
    };
    return pager_.read(page, count).status();
  }

  // Once it is done.
  gatehousepb::DiskUsageResponse response() {
    gatehousepb::DiskUsageResponse response = groups_.finish(pager_.revision());
    response.set_live_only(true);
    return response;
  }

 private:
  const std::string prefix_;
  client::Pager pager_;
  DiskGroups groups_;
};

}  // namespace gatehouse::usage
