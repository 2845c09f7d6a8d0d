// CapacityCheck: finds out, before the first write, whether a cluster can accept a plan.
#pragma once

#include <cstdint>
#include <string>

#include "ctl/client/rpc.h"
#include "proto/rpc.pb.h"

namespace gatehouse::ctl {

inline constexpr char kNoSpaceAdvice[] =
    "Raise the quota or free space. A compaction discards the old values, so before one, save them "
    "with export --to-revision, as in docs/reference/backup.md#if-it-does-not-fit";

class CapacityCheck {
 public:
  // A null `wanted` deletes the key.
  void add(const std::string& key, const mvccpb::KeyValue* wanted);

  // Fails if the estimated growth exceeds the quota. Passes if the server reports no quota.
  Status check_quota(Client& client) const;
  // Fails if the server refuses a request as large as the largest put. Changes no key.
  Status check_request_size(Client& client) const;

 private:
  uint64_t database_bytes_ = 0;
  std::string largest_key_;
  size_t largest_put_bytes_ = 0;
};

}  // namespace gatehouse::ctl
