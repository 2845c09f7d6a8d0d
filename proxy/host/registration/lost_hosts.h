// LostHosts: notices the hosts of the cluster that have stopped renewing their leases.
//
// Listings derive that a host is lost from its keys alone (etcd/services/records.h). This class
// adds what needs an observer: the time, the lease that ends the retention, and the metrics. It
// also drops the instances that were drained, or that another proxy has registered since. Each
// round ends with a count of the remaining instances of the services in trouble, for the alerts.
//
//   count the keys ──> list them, if a host is missing ──> for each changed record:
//                                                          read ──> check its instances ──> write
//
// Every proxy with --services-track-lost-hosts does this independently, and the writes are
// conditional. The more hosts there are, the less often each one polls. A watch would instead send
// each host's restart to all the others.
//
// Thread: the executor's.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "common/env/executor.h"
#include "common/log/log.h"
#include "common/rpc/client.h"
#include "etcd/client/call.h"
#include "etcd/services/records.h"
#include "proto/rpc.pb.h"
#include "proxy/host/metrics.h"

namespace gatehouse::agent {

class LostHosts {
 public:
  struct Options {
    etcd::ServiceKeys keys;
    std::string domain;   // removed from service names in the metrics
    uint64_t ttl_ms = 0;  // of the hosts' leases; polls are a third to four times that apart
    std::string id_prefix;  // of the hosts whose records this proxy writes
    std::function<std::set<std::string>()> failing_services;  // on this host
  };

  // All references outlive it. `on_readable` is called after each successful poll.
  LostHosts(env::Executor& executor, rpc::CallTarget& members, Options options,
            const Metrics& metrics, log::Logger logger, std::function<void()> on_readable);
  ~LostHosts();

 private:
  struct Host {
    mvccpb::KeyValue stored;  // without its value
    etcd::HostRecord record;
    uint64_t noticed_ms = 0;  // by this process; 0: it has not been read yet
  };
  using Counts = std::map<std::string, double>;

  void poll(bool list);
  void on_keys(const etcdserverpb::TxnResponse& keys);
  void read_next();
  void check_instances(const std::string& after);
  void grant_and_write();
  void write(int64_t lease);
  void release(int64_t lease);
  void finish_round();
  void count_instances(std::set<std::string> services, Counts counts);
  bool expired(const Host& host) const;
  void export_metrics();

  env::Executor& executor_;
  client::SerialCaller caller_;
  const Options options_;
  const Metrics& metrics_;
  const log::Logger logger_;
  const std::function<void()> on_readable_;
  std::map<std::string, Host> hosts_;  // the lost ones, by ID
  std::vector<std::string> due_;       // keys to read in this round
  Host current_;
  bool pruned_ = false;    // current_ has fewer instances than its stored record
  bool may_write_ = true;  // no write has failed in this round
  uint64_t rounds_ = 0;
  uint64_t interval_ms_;
  Counts by_host_;  // as exported
  Counts by_service_;
  Counts remaining_;
  env::Timer timer_;
};

}  // namespace gatehouse::agent
