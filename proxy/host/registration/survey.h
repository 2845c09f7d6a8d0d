// Survey: the records and markers that the cluster holds apart from this process's writes: those of
// other hosts with the same names, and those that a crash or a restore has left. It makes the reads
// that reconcile.h asks for, in batches and until a member answers, and keeps their results. A read
// that the proxy's role denies finds nothing.
//
// Thread: the executor's.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "etcd/client/call.h"
#include "etcd/services/records.h"
#include "proxy/host/registration/plan.h"
#include "proxy/host/registration/reconcile.h"
#include "proxy/host/sources/port_probes.h"

namespace gatehouse::agent {

class Survey {
 public:
  // Findings, by key. A directory can have thousands, so each instance looks up only its own among
  // those that are `owned`.
  struct Found {
    std::map<std::string, Finding> owned;
    std::map<std::string, Finding> others;
  };
  // The callbacks.
  struct Owner {
    // Of a directory, only what concerns this host is kept.
    std::function<bool(const Finding&)> concerns;
    std::function<bool(const std::string& key)> has_instance;
    // From a later turn, with the readers for which there are new results.
    std::function<void(const std::set<std::string>& readers)> on_results;
  };

  // The references outlive it.
  Survey(env::Executor& executor, rpc::CallTarget& members, net::Dialer& dialer,
         const etcd::ServiceKeys& keys, Owner owner);

  // The latest result, or null if there is none yet. The first call starts the read, and so does
  // one with `again`. While a read is due, `reader` is noted for its result.
  const Found* result(const Read& read, const std::string& reader, bool again = false);
  void forget(const Read& read);
  // Removes a finding that has been dealt with from all results.
  void settle(const std::string& key, bool marker);
  // Sets Finding::process of the marker that has been found at this key.
  void probe(const std::string& key, const std::string& reader);

 private:
  using Id = std::pair<std::string, bool>;  // Read::key and Read::markers
  struct Entry {
    std::optional<Found> result;
    std::shared_ptr<sources::PortProbes::Probe> probe;
  };

  void read_next();
  Found findings_in(const Id& id, const etcdserverpb::RangeResponse& response) const;

  const etcd::ServiceKeys& keys_;
  const Owner owner_;
  sources::PortProbes probes_;
  std::map<Id, Entry> entries_;
  std::map<Id, std::set<std::string>> due_;  // with their readers
  size_t batch_ = kMaxOperations;
  client::SerialCaller caller_;
  env::Timer timer_;
};

}  // namespace gatehouse::agent
