// LeasedRecords: keys of the cluster that are there while this process wants them, all under one
// lease.
//
//   wanted ── set(), erase() ──> a transaction ──> written        one call at a time
//   lease  ── a third of the TTL ──> kept alive
//   written ── twice the TTL ──> audit
//
// The audit makes the keys and values on the lease equal to what is wanted, whatever a restore or
// another client has done to them. A key that is on another lease, or none, is reported and left
// alone: two hosts of one name would overwrite each other for ever.
//
// Members that do not answer are asked again each second; meanwhile the keys stay: members end no
// lease while they have no leader, and begin its time anew when they have one. A lease that has
// ended all the same is replaced at once, with all its keys.
//
// A process that ends leaves its keys behind for a few seconds, under a lease that ends by itself:
// the one that is started in its place writes them again, and nobody has missed them.
//
// Thread: the executor's.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/unique_function.h"
#include "common/env/executor.h"
#include "common/log/log.h"
#include "common/metrics/metrics.h"
#include "common/rpc/client.h"

namespace gatehouse::agent {

class HostPresence;

class LeasedRecords {
 public:
  static constexpr uint64_t kRetryMs = 1000;
  static constexpr uint64_t kWithdrawMs = 1000;
  static constexpr int kMaxOperations = 64;  // of a transaction; members take 128 by default
  static constexpr size_t kBatchBytes = size_t{256} * 1024;  // a transaction is full from here on

  struct Options {
    int64_t ttl_s = 15;
    int64_t linger_s = 10;  // how long keys outlive withdraw(); 0: not at all
    // For status records, which the proxy's role need not allow. After a denial the lease is
    // abandoned, and only reads are tried until one succeeds: a denied write is a Raft entry too.
    bool optional = false;

    // How long keys can outlive their process. Members take up to two seconds to expire a lease.
    uint64_t lifetime_ms() const {
      return static_cast<uint64_t>(std::max(ttl_s, linger_s) + 2) * 1000;
    }
  };

  // `members` take calls that may be sent twice. `written` counts the keys there, except the
  // "alive" key of `presence`. All outlive it.
  LeasedRecords(env::Executor& executor, rpc::CallTarget& members, const Options& options,
                metrics::Gauge written, log::Logger logger, HostPresence* presence = nullptr);

  // Is given the value that another lease holds at the key, before it would be overwritten and in
  // audits. It may erase() the key to leave it to its holder.
  using OnTaken = std::function<void(const std::string& value)>;

  void set(const std::string& key, std::string value, OnTaken on_taken = nullptr);
  void erase(const std::string& key);
  // As erase(), and also where an earlier process has left the key behind with this very value,
  // or where a key of this process was edited by hand and so has lost its lease.
  void erase_inherited(const std::string& key, std::string value);
  // Whether the cluster has the key, or may have it, from this process or from an earlier one.
  bool written(const std::string& key) const { return written_.contains(key); }
  bool inherited(const std::string& key) const { return inherited_.contains(key); }
  // Whether the members have acknowledged the last write of the key.
  bool confirmed(const std::string& key) const { return written(key) && written_.at(key); }
  // Why the cluster may not have a wanted key as it was set; empty if nothing is known against it.
  std::string problem(const std::string& key) const;

  // Whether the lease has gone unrenewed for so long that a working cluster has ended it.
  bool overdue() const {
    return lease_ != 0 && renew_at_ms_ != 0 &&
           executor_.now_ms() > renew_at_ms_ + static_cast<uint64_t>(options_.ttl_s) * 1000;
  }

  // Audits now: the cluster may have been restored.
  void reconcile();

  // Once, and nothing after it. `done` comes from a later turn, when all is in order or kWithdrawMs
  // have passed: then the keys stay until their lease ends.
  void withdraw(UniqueFunction<void()> done);
  // Makes no more calls and leaves the lease to expire. Only withdraw() may follow.
  void abandon();

  // The lease and its keys, as text for another process. Empty if there is no lease.
  std::string save() const;
  // Before any other call. Continues what save() described, without a write, which a full cluster
  // would refuse. Keys that are not set() within the TTL are deleted. Ignores a lease with another
  // TTL.
  void adopt(const std::string& saved);

 private:
  using Batch = std::vector<std::pair<std::string, std::string>>;  // keys and values

  // Does what is due next, if anything is.
  void step();
  void probe_permission();
  void grant();
  void renew();
  bool write_some();
  void claim(const std::string& key, const std::string& value);
  void on_written(const std::string& key, const std::string& value);
  void offer(const std::string& key, const std::string& their_value);
  bool delete_one();
  bool delete_inherited();
  bool audit();
  bool read_back();
  void on_read_back(const std::string& key, const std::string& value, int64_t lease);
  void on_lease_lost();
  void forget_lease();
  void on_failure(std::string_view what, const Status& why);
  void count();
  bool is_presence(const std::string& key) const;
  // The "alive" key that may be on the lease, or null.
  const std::string* written_presence() const;
  void check_presence_permission(const std::string& alive_key);
  void release(int64_t unused_lease);

  void hand_over(int64_t lease, Batch left);
  void delete_presence(const std::function<void()>& next);
  void revoke();
  void finish_withdrawal(const Status& status);

  // `done`: void(const Status&, const Response&), from a later turn; the call is over by then.
  template <typename Response, typename Request, typename Done>
  void call(std::string_view path, const Request& request, Done done);

  env::Executor& executor_;
  rpc::CallTarget& members_;
  const Options options_;
  const metrics::Gauge count_;
  const log::Logger logger_;
  HostPresence* const presence_;

  std::map<std::string, std::string> wanted_;
  std::map<std::string, std::string> inherited_;  // to be deleted; none of wanted_
  // Under lease_. Nothing for a value: it is not known what became of the last write.
  std::map<std::string, std::optional<std::string>> written_;
  struct Claim {
    OnTaken on_taken;
    int64_t revision = 0;  // of the value that may be overwritten; 0: the key must not exist
  };
  std::map<std::string, Claim> claims_;  // of wanted_
  std::set<std::string> conflicts_;      // of written_: somebody else has overwritten them
  std::set<std::string> drained_;        // of written_: to be deleted also if they have no lease
  std::string refusal_;                  // why the members deny our calls; empty if they do not
  std::string failure_;                  // the last error, until a write or an audit succeeds
  int64_t lease_ = 0;                    // 0: none
  bool must_probe_;                      // optional records: no read has shown permission yet
  int denied_writes_ = 0;                // consecutive
  std::set<std::string> adopted_;        // of written_: kept until adopted_until_ms_ unless erased
  bool deletes_first_ = false;
  uint64_t adopted_until_ms_ = 0;
  uint64_t renew_at_ms_ = 0;
  uint64_t retry_at_ms_ = 0;
  uint64_t audit_at_ms_ = 0;
  std::optional<std::string> audited_key_;  // while keys are read back: the last one so far
  std::unique_ptr<rpc::ClientCall> call_;
  env::Timer timer_;
  std::optional<UniqueFunction<void()>> withdrawn_;  // who waits for the withdrawal
};

}  // namespace gatehouse::agent
