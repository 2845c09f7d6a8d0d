// LiveScan: `du` for members that do not have the Usage service. It reads the keys in pages, and so
// cannot see their history. The keys' versions show how much has been written.
//
//   while (!scan.done()) call Range as scan.pager() says, and pass the outcome to scan.take()
//
// Pure; one thread at a time.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/prefix.h"
#include "etcd/client/pager.h"
#include "etcd/usage/disk_groups.h"
#include "proto/rpc.pb.h"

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
      const uint64_t bytes = pair.key.size() + pair.value.size();
      const auto writes = static_cast<uint64_t>(pair.version);
      live_bytes_ += bytes;
      groups_.add(
          pair.key,
          {.keys = 1, .live_bytes = bytes, .writes = writes, .written_bytes = writes * bytes});
    };
    return pager_.read(page, count).status();
  }

  // Once it is done.
  gatehousepb::DiskUsageResponse response(const etcdserverpb::StatusResponse& member) {
    const auto in_use = static_cast<uint64_t>(member.dbsizeinuse());
    gatehousepb::DiskUsageResponse response =
        groups_.finish(pager_.revision(), in_use - std::min(in_use, live_bytes_));
    response.set_live_only(true);
    response.set_file_bytes(static_cast<uint64_t>(member.dbsize()));
    response.set_bytes_in_use(in_use);
    return response;
  }

 private:
  const std::string prefix_;
  client::Pager pager_;
  DiskGroups groups_;
  uint64_t live_bytes_ = 0;
};

}  // namespace gatehouse::usage
