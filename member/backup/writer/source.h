// Source: what the backup threads need from the member that they run in. Thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "common/base/status.h"
#include "etcd/history.h"

namespace gatehouse::backup {

struct MemberState {
  uint64_t cluster_id = 0;
  uint64_t member_id = 0;
  size_t rank = 0;  // position among the members, by id
  bool alone = false;
  bool current = false;  // it has a leader and keeps up with it
  bool corrupt = false;  // the CORRUPT alarm is active
  bool damaged = false;  // its database fails its checksums, so it cannot take snapshots
  uint64_t applied_index = 0;
  uint64_t corrupt_index = 0;  // the last entry after which the CORRUPT alarm was active
  std::vector<uint64_t> member_ids;
  etcd::History history;
  std::string description;    // its name and client URLs, which tell copies of a volume apart
  uint64_t confirmed_ms = 0;  // applied_index includes all that was committed before this time
};

class Source {
 public:
  virtual MemberState member() const = 0;
  virtual uint64_t configured_id() const = 0;  // see Header
  virtual uint64_t now_ms() const = 0;     // wall clock
  virtual uint64_t steady_ms() const = 0;  // monotonic clock
  // Returns early when the member stops.
  virtual void pause(uint64_t duration_ms) = 0;
  virtual uint64_t random() = 0;
  // Waits until the member has applied everything that the cluster committed before the call.
  virtual Status catch_up() = 0;
  // Commits a request that changes nothing, and waits until the member has applied it.
  virtual Status commit_marker() = 0;
  // hash_changes() of the member's store.
  virtual uint64_t changes_hash(int64_t after, int64_t last) const = 0;

 protected:
  ~Source() = default;
};

}  // namespace gatehouse::backup
