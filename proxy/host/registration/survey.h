// Survey: the records and markers that the cluster holds apart from this process's writes: those of
// other hosts with the same names, and those that a crash or a restore has left. It makes the reads
// that reconcile.h asks for, in batches and until a member answers, and keeps their results. A read
// that the proxy's role denies finds nothing.
//
// Thread: the executor's.
#pragma once

#include <functional>
#include <map>
#include <utility>

#include "etcd/client/call.h"
#include "etcd/services/records.h"
#include "proxy/host/registration/plan.h"
#include "proxy/host/registration/reconcile.h"
#include "proxy/host/catalog/port_probes.h"

namespace gatehouse::agent {

class Survey {
 public:
  // Of a directory, only what `concerns` this host is kept. `on_change` is called from a later turn
  // when there are new results. The references outlive it.
  Survey(env::Executor& executor, rpc::CallTarget& members, net::Dialer& dialer,
         const etcd::ServiceKeys& keys, std::function<bool(const Finding&)> concerns,
         std::function<void()> on_change);

  // The latest result, or null if there is none yet. The first call starts the read, and so does
  // one with `again`.
  const std::vector<Finding>* result(const Read& read, bool again = false);
  void forget(const Read& read) { entries_.erase({read.key, read.markers}); }
  // Removes a finding that has been dealt with from all results.
  void settle(const std::string& key, bool marker);
  // Sets Finding::process of the marker that has been found at this key.
  void probe(const std::string& key);

 private:
  using Id = std::pair<std::string, bool>;  // Read::key and Read::markers
  struct Entry {
    std::optional<std::vector<Finding>> result;
    bool due = true;
    std::shared_ptr<catalog::PortProbes::Probe> probe;
  };

  void read_next();
  std::vector<Finding> findings_in(const Id& id, const etcdserverpb::RangeResponse& response) const;

  const etcd::ServiceKeys& keys_;
  const std::function<bool(const Finding&)> concerns_;
  const std::function<void()> on_change_;
  catalog::PortProbes probes_;
  std::map<Id, Entry> entries_;
  size_t batch_ = kMaxOperations;
  client::SerialCaller caller_;
  env::Timer timer_;
};

}  // namespace gatehouse::agent
