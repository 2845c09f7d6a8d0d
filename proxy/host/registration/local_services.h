// LocalServices: keeps the services of this host in the cluster while their checks pass.
//
// It is a reconciler. After every change to an instance, and at every audit, it gathers the facts,
// lets reconcile.h decide, and passes the steps to the LeasedRecords that carry them out.
//
// Status records and markers (etcd/services/records.h) have leases of their own, because members
// check the permission for every key of a lease, and registration must work with a role that does
// not cover them. A host record lists all declared services. It outlives the leases, and then shows
// what was lost.
//
// Thread: the executor's.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "common/debug/part.h"
#include "common/net/address.h"
#include "proxy/host/declarations/declared_files.h"
#include "proxy/host/metrics.h"
#include "proxy/host/registration/leased_records.h"
#include "proxy/host/registration/lost_hosts.h"
#include "proxy/host/registration/reconcile.h"
#include "proxy/host/registration/remote_drain.h"
#include "proxy/host/registration/survey.h"

namespace gatehouse::agent {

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
    bool has_files = false;  // which may have declared services to an earlier process
    std::string group;
    std::optional<net::Address> metrics_address;  // as it is bound
  };

  // `members` as LeasedRecords has them, `dialer` and `commands` as begin_check(). All outlive it.
  LocalServices(env::Executor& executor, rpc::CallTarget& members, net::Dialer& dialer,
                env::CommandRunner& commands, Options options, const Metrics& metrics,
                const log::Logger& logger, CheckSupport support = {});

  // Replaces all declarations. An unchanged service keeps its checks and their results.
  void declare(std::vector<Declaration> services, Drains drained = {});
  // After declare(). Its cost does not depend on the number of services.
  void change(const ServiceChange& change);
  // The services that were removed from the files while no process was running. Their markers are
  // deleted. It has no effect after the first declare().
  void set_removed(const std::vector<Declaration>& services) {
    if (!has_declarations_) removed_ = services;
  }
  // Where others reach this host. Until then, only services with their own address are registered.
  void set_host_address(const std::string& address);
  // For the host's record.
  void set_certificate_expiry(int64_t unix_s);
  // Audits everything now, because the cluster may have been restored.
  void on_reconnected();
  // Reads the records back. Until that has succeeded, describe() says "verifying".
  void verify() { records_.verify(); }

  const std::map<std::string, LocalInstance>& instances() const { return instances_; }
  // Why an instance that should be registered is not; empty if nothing is known against it.
  std::string problem(const LocalInstance& instance) const {
    return records_.problem(instance.key);
  }
  // Whether this process has written a marker beside the record at this key, or may have.
  bool has_marker(const std::string& key) const;
  // Whether a record is on this host's current or previous lease, but no instance has its key.
  bool is_leftover(const std::string& key, int64_t lease) {
    return records_.is_own_lease(lease) && instance_at(key) == nullptr;
  }
  // See LocalInstance::leaving. `id` is that of a declaration, or kWholeHost.
  void set_leaving(const std::string& id, bool leaving);

  // As LeasedRecords::withdraw().
  void withdraw(UniqueFunction<void()> done);
  // For an upgrade: stops all writes without deregistering anything, and returns the state for the
  // successor. A later withdraw() completes at once.
  std::string hand_over();
  // In the new process, before declare(): its records do not wait for the first checks.
  void take_over(const std::string& state);

  // An item for each service.
  void describe(debug::Part& part) const;

 private:
  void set_service(LocalInstance& instance, Declaration service);
  void retire(LocalInstance& instance);
  void update();
  void update(const std::string& plain_key, LocalInstance& instance);
  void audit(Read::Repeat least);
  void reconcile_all();
  // Each reader is the plain key of an instance, or kWholeHost.
  void on_surveyed(const std::set<std::string>& readers);
  void reconcile(LocalInstance& instance, const Facts& known = {});
  Facts gather(const LocalInstance& instance, Facts facts);
  void rename(LocalInstance& instance, const std::string& key, bool same_host);
  void carry_out(LocalInstance& instance, const Step& step);
  // A `keep_s` of 0 deletes it.
  void set_marker(const std::string& key, const std::string& value, uint32_t keep_s);
  LeasedRecords& marker_lease(uint32_t keep_s);
  bool concerns_this_host(const Finding& found) const;
  void on_taken(const std::string& key, const std::string& value, bool lingering);
  void on_written(const std::string& key, bool accepted);
  // The instance whose plain key, or else whose key in use, this is. May be null.
  LocalInstance* instance_at(const std::string& key);
  std::string status_key(const LocalInstance& instance, const std::string& key) const;
  void put_status(const LocalInstance& instance, const std::string& key);
  bool may_be_registered(const LocalInstance& instance) const;

  // False until the members have answered. The previous host record must not be replaced before.
  bool read_former_host(const std::string& id);
  void reconcile_former();
  // Whether it is one of the possible_keys() of an instance.
  bool is_declared(const std::string& key) const;

  // Starts to follow the host's remote drain, if it can have one.
  void follow_remote_drain();
  void on_remote_drain();
  void check_fence();
  std::optional<std::string> remote_reason() const {
    return remote_drain_ ? remote_drain_->reason() : std::nullopt;
  }
  bool host_drained() const { return drained_.contains(kWholeHost) || remote_reason(); }

  void publish_host();
  etcd::HostRecord host_record() const;
  void observe_hosts();
  void retry_presence();

  const Options options_;
  const etcd::ServiceKeys keys_{options_.prefix};
  const Instance::Context context_;
  env::Executor& executor_ = context_.executor;
  rpc::CallTarget& members_;
  const uint64_t ttl_ms_ = static_cast<uint64_t>(options_.lease.ttl_s) * 1000;
  const uint64_t started_ms_ = executor_.now_ms();
  std::map<std::string, LocalInstance> instances_;  // by plain key
  std::string host_address_;                        // "": not known yet
  std::set<std::string> addresses_;  // of the instances, and of any removed since the last audit
  Drains drained_;
  Verdicts inherited_;
  std::vector<Declaration> removed_;  // until this host's address is known
  // The addresses of former instances whose markers are still unread, by key or directory.
  std::map<std::string, std::set<std::string>> former_;
  bool has_declarations_ = false;  // declare() has been called
  bool retired_ = false;           // by withdraw() or hand_over()

  HostPresence presence_{keys_, ttl_ms_, context_.logger};
  std::string alive_key_;  // "": none is wanted
  int64_t certificate_expiry_s_ = 0;
  uint64_t host_due_ms_ = 0;
  env::Timer host_timer_{executor_, [this] { publish_host(); }};
  env::Timer presence_timer_{executor_, [this] { retry_presence(); }};
  std::unique_ptr<LostHosts> lost_hosts_;
  std::optional<RemoteDrain> remote_drain_;

  Survey survey_;
  std::map<uint32_t, LeasedRecords> markers_;  // by keep-if-lost, in seconds
  LeasedRecords records_;
  LeasedRecords statuses_;
  env::Timer audit_timer_{executor_, [this] { audit(Read::Repeat::kAtAudits); }};
  env::Timer leftover_timer_{executor_, [this] { audit(Read::Repeat::kAtAudits); }};
};

}  // namespace gatehouse::agent
