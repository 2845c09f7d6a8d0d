// LeasedRecords: keeps the wanted keys in the cluster, on one lease. plan.h decides what to write;
// this class makes the calls, one at a time, and records their results.
//
// The lease is renewed after a third of its TTL. Every two TTLs, an audit reads back what a restore
// or another client may have changed. A key that is on another lease, or on none, is reported and
// left alone, because two hosts with one name would otherwise overwrite each other forever.
//
// Failed calls are repeated every second. Members expire no lease while they have no leader, so
// the keys stay meanwhile. An expired lease is replaced at once, and so is one whose ID another
// client has taken since: it has another TTL, or none of our keys. After a late renewal, nothing is
// written or revoked until that is known.
//
// A process that stops leaves its keys on a short lease, so that a restart goes unnoticed.
//
// Thread: the executor's.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/unique_function.h"
#include "common/env/executor.h"
#include "common/env/lifetime.h"
#include "common/log/log.h"
#include "common/metrics/metrics.h"
#include "etcd/client/call.h"
#include "proxy/host/registration/handover.h"
#include "proxy/host/registration/plan.h"
#include "proxy/host/registration/withdrawal.h"

namespace gatehouse::agent {

class LeasedRecords {
 public:
  static constexpr uint64_t kRetryMs = 1000;
  static constexpr uint64_t kWithdrawMs = Withdrawal::kCallTimeoutMs;

  struct Options {
    int64_t ttl_s = 15;
    int64_t linger_s = 10;  // how long keys outlive withdraw(); 0: not at all
    // For status records, which the proxy's role need not allow. After a denial the lease is
    // abandoned, and only reads are tried until one succeeds: a denied write is a Raft entry too.
    bool optional = false;
    uint64_t renewals_per_ttl = 3;

    // How long keys can outlive their process. Members take up to two seconds to expire a lease.
    uint64_t lifetime_ms() const {
      return static_cast<uint64_t>(std::max(ttl_s, linger_s) + 2) * 1000;
    }
  };

  struct Hooks {
    // Is given the value that another lease holds at a claimed key, before it would be overwritten
    // and in audits. It may erase() the key to leave it. `lingering`: the holder has stopped.
    std::function<void(const std::string& key, const std::string& value, bool lingering)> on_taken;
    // In a turn of its own, after the members have accepted or denied the write of a key.
    std::function<void(const std::string& key, bool accepted)> on_written;
    std::function<std::string(const std::string& key)> companion;  // see Records
    // The fence exists, or the permission to read it may have changed.
    std::function<void()> check_fence;
  };

  // `members` take calls that may be sent twice. `written` counts the keys there, except the
  // "alive" key of `presence`. All outlive it.
  LeasedRecords(env::Executor& executor, rpc::CallTarget& members, const Options& options,
                metrics::Gauge written, log::Logger logger, HostPresence* presence = nullptr,
                Hooks hooks = {});

  void set(const std::string& key, std::string value, bool claimed = false);
  // A key that was edited by hand has lost its lease, and is normally left alone.
  void erase(const std::string& key, bool even_without_lease = false);
  // Also deletes the key if an earlier process has left it behind with this very value.
  void erase_inherited(const std::string& key, std::string value);
  // See Records::fence.
  void set_fence(const std::string& key);
  // Whether the cluster has the key, or may have it, from this process or from an earlier one.
  bool written(const std::string& key) const { return records_.known.contains(key); }
  bool has_inherited() const { return !records_.leftovers.empty(); }
  // Whether the members have acknowledged the last write of the key.
  bool confirmed(const std::string& key) const {
    return written(key) && records_.known.at(key).value;
  }
  // The wanted value, or else the one that the cluster is known to have, or else "".
  std::string value(const std::string& key) const;
  // The value of the last write, if the members have acknowledged that, or else "".
  std::string acknowledged(const std::string& key) const {
    return written(key) ? records_.known.at(key).value.value_or("") : "";
  }
  // Why the cluster may not have a wanted key as it was set; empty if nothing is known against it.
  std::string problem(const std::string& key) const;

  // Whether this is our lease, or the one on which the previous process left this host's record.
  bool is_own_lease(int64_t lease) const {
    return lease != 0 && (lease == records_.lease || lease == previous_lease_);
  }
  // Whether the lease has gone unrenewed for so long that a working cluster has ended it.
  bool overdue() const {
    return records_.lease != 0 && renew_at_ms_ != 0 && executor_.now_ms() > renew_at_ms_ + ttl_ms();
  }

  // Audits now: the cluster may have been restored.
  void reconcile();
  // As reconcile(). Keys are verifying() until that audit and its writes have succeeded, and also
  // while a new value waits to be written.
  void verify();
  bool verifying(const std::string& key) const;

  // Once, and nothing after it. `done` comes from a later turn, when all is in order or a call has
  // taken kWithdrawMs: then the keys stay until their lease ends.
  void withdraw(UniqueFunction<void()> done);
  // Makes no more calls, and returns the lease and its keys for another process. Only withdraw()
  // may follow.
  Handover::Lease hand_over();
  // Before any other call. Continues a lease from hand_over(), without a write, which a full cluster
  // would refuse. Keys that are not set() within the TTL, or within `limit_s` if that is shorter,
  // are deleted. Ignores a lease with another TTL.
  void adopt(const Handover::Lease& saved, int64_t limit_s = INT64_MAX);

 private:
  // Does what is due next, if anything is.
  void step();
  void probe_permission();
  void grant();
  void renew();
  void send(Write write);
  void on_put(const Write& write, const etcdserverpb::TxnResponse& response);
  void on_rejected(const Write& write, const Status& why);
  void report_write(const std::string& key, bool accepted);
  void retry_denied();
  void check_fence() const {
    if (hooks_.check_fence) hooks_.check_fence();
  }
  void on_deleted(const Write& write, const Status& status);
  void offer(const std::string& key, const std::string& their_value, bool lingering);
  // `lingering` has the answer for each of the holders' leases that has been looked up.
  void on_held(const std::vector<mvccpb::KeyValue>& holders,
               const std::map<int64_t, bool>& lingering = {});
  bool audit();
  bool read_back();
  void on_read_back(const std::string& key, const std::string& value, int64_t lease);
  void on_lease_lost();
  void forget_lease();
  void on_failure(std::string_view what, const Status& why);
  void check_presence_permission();
  // Whether a lease with these keys belongs to another client.
  bool is_foreign(const google::protobuf::RepeatedPtrField<std::string>& keys) const;
  // From when the lease may have expired.
  uint64_t safe_until_ms() const;
  void count();
  uint64_t ttl_ms() const { return static_cast<uint64_t>(options_.ttl_s) * 1000; }

  env::Executor& executor_;
  rpc::CallTarget& members_;
  const Options options_;
  const metrics::Gauge count_;
  const log::Logger logger_;
  HostPresence* const presence_;
  const Hooks hooks_;
  client::SerialCaller caller_;
  Records records_{.presence = presence_, .companion = hooks_.companion};
  int64_t granted_ttl_s_ = 0;            // 0: unknown
  std::string refusal_;                  // why the members deny our calls; empty if they do not
  std::string failure_;                  // the last error, until a write or an audit succeeds
  std::optional<uint64_t> probe_at_ms_;  // optional records, until a read has shown permission
  int denied_writes_ = 0;                // consecutive
  int64_t previous_lease_ = 0;
  bool deletes_first_ = false;
  bool verifying_ = false;
  bool retired_ = false;       // by hand_over() or withdraw()
  bool renewed_late_ = false;  // and the lease's keys have not been listed since
  uint64_t adopted_until_ms_ = UINT64_MAX;
  uint64_t renew_at_ms_ = 0;
  uint64_t retry_at_ms_ = 0;
  uint64_t audit_at_ms_ = 0;
  std::optional<std::string> audited_key_;  // while keys are read back: the last one so far
  env::Timer timer_{executor_, [this] { step(); }};
  std::optional<Withdrawal> withdrawal_;
  env::Lifetime lifetime_;
};

}  // namespace gatehouse::agent
