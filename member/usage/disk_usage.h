// The size of the stored revisions, by key prefix.
#pragma once

#include <functional>

#include "common/base/result.h"
#include "etcd/usage/disk_groups.h"
#include "member/mvcc/store.h"
#include "proto/usage.pb.h"

namespace gatehouse::usage {

// Reads every revision, so call it in the background. `request` is normalized. Canceled once
// `wanted` returns false.
//
// With more than `max_groups` prefixes, a first pass selects the largest and a second one measures
// them. The numbers are always exact, but a prefix that is made of many small, scattered revisions
// may then be counted under `other`.
Result<gatehousepb::DiskUsageResponse> measure_disk_usage(
    const mvcc::Store& store, const gatehousepb::DiskUsageRequest& request,
    const std::function<bool()>& wanted, size_t max_groups = kMaxDiskGroups);

}  // namespace gatehouse::usage
