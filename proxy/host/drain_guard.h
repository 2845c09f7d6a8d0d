// DrainGuard: deletes the records of instances that are to be drained, but only if each of their
// services keeps enough others. Those others are the condition of the transaction, so hosts that
// drain at the same moment cannot count each other, and nothing has to be undone.
//
// Thread: the executor's.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "etcd/client/call.h"
#include "etcd/services/records.h"

namespace gatehouse::agent {

class DrainGuard {
 public:
  struct Instance {
    std::string key;
    std::set<std::string> other_keys;  // that can only be its own
    std::string host;
    std::string address;
    bool has_marker = false;
  };
  // FailedPrecondition if too few would remain. Unimplemented if the members cannot decide that in
  // one transaction, because of its size or of the proxy's role. After any other error, the records
  // may have been deleted.
  using Done = std::function<void(const Status&)>;

  // Whether a record is about to disappear, and must not be counted.
  using IsLeftover = std::function<bool(const std::string& key, int64_t lease)>;

  // `leaving` is not empty. `done` is called once, from a later turn. The references outlive it.
  DrainGuard(env::Executor& executor, rpc::CallTarget& members, std::string prefix,
             std::vector<Instance> leaving, IsLeftover is_leftover, uint64_t min_healthy,
             uint64_t timeout_ms, Done done);

  bool finished() const { return !caller_.busy(); }

 private:
  void read_services();
  void on_services(const etcdserverpb::TxnResponse& services);
  Status add_service(const std::string& directory, const etcdserverpb::RangeResponse& records,
                     etcdserverpb::TxnRequest& txn) const;
  void fail(const Status& why);
  void finish(const Status& status);

  const etcd::ServiceKeys keys_;
  const std::vector<Instance> leaving_;
  const IsLeftover is_leftover_;
  const uint64_t min_healthy_;
  const Done done_;
  std::set<std::string> directories_;  // of their services
  std::set<std::string> addresses_;
  client::SerialCaller caller_;
  env::Timer timer_;
};

}  // namespace gatehouse::agent
