// HostPresence: this host's "known" record (etcd/services/records.h), which has no lease.
//
// LeasedRecords treats the "alive" key as one of its records, and lets this class extend the
// transactions that write or delete it. The two keys therefore change together, and cost no lease,
// renewal or Raft entry of their own. The value of "alive" is a checksum of the record, so whatever
// repairs the one also repairs the other.
//
// Registration must not depend on it: the role may lack its prefix, or the record may be too large
// for the members. After a refusal it is suspended, which leaves it out of transactions.
//
// No I/O. Thread: any one.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "common/base/status.h"
#include "common/log/log.h"
#include "etcd/services/records.h"
#include "proto/rpc.pb.h"

namespace gatehouse::agent {

class HostPresence {
 public:
  // A larger record omits tags, metadata and checks.
  static constexpr size_t kMaxDetailedBytes = size_t{512} * 1024;

  // `retry_ms` is the shortest suspension.
  HostPresence(etcd::ServiceKeys keys, uint64_t retry_ms, log::Logger logger)
      : keys_(std::move(keys)), retry_ms_(retry_ms), logger_(std::move(logger)) {}

  // Returns the value for the "alive" key.
  std::string set(etcd::HostRecord host);
  size_t bytes() const { return record_.size(); }

  bool is_alive_key(const std::string& key) const { return key.starts_with(alive_prefix_); }
  // `lease` is 0 unless the process is stopping. The response has a replaced "lost" record.
  void add_write(etcdserverpb::TxnRequest& txn, const std::string& alive_key, int64_t lease) const;
  void add_delete(etcdserverpb::TxnRequest& txn, const std::string& alive_key) const;

  void on_written();
  void suspend(const Status& why, uint64_t now_ms);
  // Ends a suspension that has lasted long enough; each is twice as long as the previous one.
  void retry(uint64_t now_ms) { suspended_ = suspended_ && now_ms < retry_at_ms_; }
  bool suspended() const { return suspended_; }
  // The last refusal and its remedy; empty once the record has been written.
  const std::string& problem() const { return problem_; }

 private:
  const etcd::ServiceKeys keys_;
  const std::string alive_prefix_ = keys_.alive();
  const uint64_t retry_ms_;
  const log::Logger logger_;
  std::string record_;
  bool suspended_ = false;
  int refusals_ = 0;  // consecutive
  uint64_t retry_at_ms_ = 0;
  std::string problem_;
};

}  // namespace gatehouse::agent
