// LocalServices: the services of this host, each in the cluster while its checks pass: what is
// declared becomes instances that are checked, and their health becomes records.
//
// A failing or drained service has a status record instead (etcd/services/records.h). Those are on
// a lease of their own, because members check the permission for every key of a lease, and
// registration must work with a role that does not cover them.
//
// A host record lists all declared services. It outlives the leases, and then shows what was lost.
//
// Every record is claimed. If a running host at another address holds its key, the instance takes
// a longer name instead.
//
// A service that nobody has checked yet leaves the cluster as it is: its record may be there from
// before this process.
//
// Thread: the executor's.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/base/unique_function.h"
#include "common/debug/part.h"
#include "common/env/executor.h"
#include "common/log/log.h"
#include "common/net/address.h"
#include "common/net/dialer.h"
#include "common/rpc/client.h"
#include "proxy/agent/checks/instance.h"
#include "proxy/agent/declarations/declared_files.h"
#include "proxy/agent/metrics.h"
#include "proxy/agent/registration/keep_markers.h"
#include "proxy/agent/registration/leased_records.h"
#include "proxy/agent/registration/leftovers.h"

namespace gatehouse::agent {

class HostPresence;
class LostHosts;

class LocalServices {
 public:
  struct Options {
    std::string prefix;  // of DNS's keys as members have them: "/skydns"
    std::string domain;  // that the names of services are in
    LeasedRecords::Options lease;
    int64_t retention_s = 0;  // of lost instances; 0: no host record is written or read
    std::string host_name;
    std::string installation;     // distinguishes the proxies of one host, and survives restarts
    bool always_observe = false;  // look for lost hosts even while no service is declared
    bool tracks_lost_hosts = true;
    bool has_files = false;  // that may have declared services to an earlier process
    std::string group;
    std::optional<net::Address> metrics_address;  // as it is bound
  };

  // `members` as LeasedRecords has them, `dialer` and `commands` as begin_check(). All outlive it.
  LocalServices(env::Executor& executor, rpc::CallTarget& members, net::Dialer& dialer,
                env::CommandRunner& commands, Options options, const Metrics& metrics,
                const log::Logger& logger, CheckSupport support = {});
  ~LocalServices();

  // All that is declared, in place of what was before. A service that is declared as before goes on
  // as if nothing had happened. The `drained` ones are not registered.
  void declare(std::vector<Declaration> services, Drains drained = {});
  // Where others reach this host. Before that, only services with an address of their own are
  // there.
  void set_host_address(const std::string& address);

  // Deletes the markers of services that were removed while no process was running. It has no
  // effect after the first declare().
  void set_removed(const std::vector<Declaration>& services) {
    if (!has_declarations_) removed_ = services;
  }
  // For the host's record.
  void set_certificate_expiry(int64_t unix_s);
  void reconcile();
  // Reads the records back. Until that has succeeded, describe() says "verifying".
  void verify() { records_.verify(); }
  // As LeasedRecords::withdraw().
  void withdraw(UniqueFunction<void()> done);

  // For an upgrade: stops all writes without deregistering anything, and returns the verdicts of
  // the checks and the leases. A later withdraw() completes at once.
  std::string hand_over();
  // In the new process, before declare(): its records do not wait for the first checks.
  void take_over(const std::string& state);

  // The services that have failed for longer than they allow.
  std::vector<Declaration> expired() const;
  // An item for each service.
  void describe(debug::Part& part) const;

 private:
  void update();
  void publish(const std::string& key);
  void publish_host();
  std::string host_id() const;
  etcd::HostRecord host_record() const;
  std::set<std::string> failing_services() const;
  void observe_hosts();
  void retry_presence();
  void publish_status(const std::string& key);
  void on_written(const std::string& record, bool accepted);
  // Every key that the instance may have had.
  std::set<std::string> possible_keys(const std::string& key) const;
  void read_markers(const std::string& key);
  void read_former_host();
  void search_markers(const Declaration& service, const std::string& host);
  // `origin` is the key of a declared instance, the address of a former one, or empty for this
  // host's former record.
  void on_marker(const std::string& record, const std::string& origin, const std::string& value);
  void mark(const std::string& key);
  void erase_strays(const std::string& key);
  void erase_record(const std::string& record);
  void erase_inherited(const std::string& key);
  void search_leftovers();
  bool inspect_leftover(const mvccpb::KeyValue& record);
  // The reason, which may be empty, or null if the service is not drained.
  const std::string* drain_of(const Declaration& service) const;
  std::string path(const std::string& key) const;
  std::string status_key(const std::string& key) const;
  void on_taken(const std::string& key, const std::string& value, bool lingering);
  void reclaim_names();
  void describe_name(debug::Part& part, const Declaration& service) const;
  std::string clone_key(const std::string& key) const;
  std::string qualified_key(const Declaration& service) const;
  const std::string& key_in_use(const std::string& key) const;

  const Options options_;
  const etcd::ServiceKeys keys_{options_.prefix};
  const Instance::Context context_;
  std::map<std::string, Declaration> declared_;                 // by the record's key
  std::map<std::string, std::unique_ptr<Instance>> instances_;  // the same
  std::string host_address_;                                    // "": not known yet
  std::vector<Declaration> removed_;                            // until the host's address is known
  Drains drained_;
  Verdicts inherited_;
  // Keys held by another host with the same name, and the keys used in their place.
  std::map<std::string, std::string> moved_;
  std::set<std::string> refused_;  // keys in use that the members have not let this host write
  // Markers of an instance that an earlier process or a restore may have left: their values by
  // record. They stay until the instance has been judged.
  std::map<std::string, std::map<std::string, std::string>> strays_;
  std::set<std::string> unmarked_;  // keys at which no other host's instance is being kept
  bool withdrawn_ = false;
  std::set<std::string> judged_;  // keys that this process has published as healthy or not
  rpc::CallTarget& members_;
  const std::unique_ptr<HostPresence> presence_;
  std::string alive_key_;  // "": none is wanted
  int64_t certificate_expiry_s_ = 0;
  bool has_declarations_ = false;  // declare() has been called
  uint64_t host_due_ms_ = 0;
  env::Timer host_timer_{context_.executor, [this] { publish_host(); }};
  std::unique_ptr<LostHosts> lost_hosts_;
  env::Timer presence_timer_{context_.executor, [this] { retry_presence(); }};
  // The holder of a key may be this host's crashed process, under an earlier address.
  std::set<std::string> reclaimable_;
  env::Timer reclaim_timer_{context_.executor, [this] { reclaim_names(); }};
  client::SerialCaller reclaim_caller_{context_.executor, members_, /*timeout_ms=*/5000};
  KeepMarkers markers_{
      context_.executor,    members_,        keys_,
      options_.lease.ttl_s, context_.logger, std::bind_front(&LocalServices::on_marker, this)};
  LeasedRecords records_;
  LeasedRecords statuses_;
  Leftovers leftovers_{context_.executor, members_, options_.lease.lifetime_ms(),
                       [this](const auto& record) { return inspect_leftover(record); }};
};

}  // namespace gatehouse::agent
