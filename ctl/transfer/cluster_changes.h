// Lists the changes that a running cluster has not compacted.
#pragma once

#include "ctl/client/rpc.h"
#include "ctl/transfer/key_change.h"
#include "proto/rpc.pb.h"

namespace gatehouse::ctl {

// In `wanted`, 0 stands for the oldest or the current revision. Returns the revisions that were
// read; success means that no change in them is missing.
Result<RevisionSpan> read_cluster_changes(Client& client, const etcdserverpb::RangeRequest& range,
                                          RevisionSpan wanted, const TakeChange& take);

}  // namespace gatehouse::ctl
