// Deployment: the members, proxies and clients of one seed, and what an operator does with them.
// Its functions block while simulated time passes. After a failed check they return at once.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "tests/sim/system/clients.h"

namespace gatehouse::system_sim {

class Deployment {
 public:
  struct Options {
    bool with_users = false;  // authentication will be enabled
    int64_t lease_ttl_s = 5;
    bool autopilot = false;
    bool short_log = false;  // frequent Raft snapshots
    bool compaction = false;
    bool hash_checks = false;
    bool quota = false;  // of quota_bytes()
    bool slow_clients = false;
    bool backup = false;
    uint64_t backup_interval_s = 2;
    uint64_t backup_retention_s = 4;
    HostId members = 0;  // 0: three or five
    bool grown = false;  // from m1, whose --initial-cluster names only itself
    bool assume_copy = false;
    bool wrong_clocks = false;
    bool watch_streams = false;           // the clients of watch_streams.h
    const char* sole_endpoint = nullptr;  // the only host name that proxies know
    const char* proxy_flag = nullptr;     // overrides the flags that the seed chooses
  };

  // Chooses sizes and flags from the seed, and starts everything.
  Deployment(World& world, const Options& options);
  ~Deployment() { world_.shut_down(); }

  World& world() { return world_; }
  const Options& options() const { return options_; }
  // Small, because filling it is expensive, but with room for the slow clients' values.
  size_t quota_bytes() const { return size_t{options_.slow_clients ? 4096U : 512U} << 10; }
  const std::string& description() const { return description_; }

  void wait(uint64_t ms);
  // Whether the condition became true in time.
  bool wait_until(uint64_t limit_ms, const std::function<bool()>& condition);
  // Fails unless the condition becomes true within the time allowed for a recovery.
  void require(const std::string& what, const std::function<bool()>& condition);

  // Starts what accompanies an incident until repair(): a faulty backup target and paused clients.
  void add_background_faults();
  // Writes the key, then changes one byte of its value in the member's database file. Returns the
  // value as it was written.
  std::string damage(MemberHost& member, const std::string& key);
  // Adds a client that renews a lease at this member.
  void add_lease_holder(const MemberHost& member);
  // Adds a client on a new connection to the server.
  void add_client(HostId server, const std::function<std::unique_ptr<Client>(Session&)>& make) {
    clients_.push_back(make(sessions_.emplace_back(world_, server, "root")));
  }
  // Ends the clients with their load and their checks.
  void dismiss_clients();

  // Ends all faults and starts what is stopped.
  void repair();
  // Requires all members and clients to recover within a bound, then promises progress.
  void await_recovery();
  // The same for the clients alone, without the promise.
  void await_clients();
  // Repairs the deployment, and requires that it recovers with the right data on every member.
  void finish();
  // Requires the members' stores to match the ledger, and the ledger to have only written values.
  void compare_members();
  // Requires the backup, if there is one, to restore. `recovered`: no member has damaged data.
  void check_backup(bool recovered);

  MemberHost& any_member();
  std::vector<MemberHost*> others(const MemberHost& member);
  // Cuts the member off from the other members, but not from the proxies.
  void isolate(const MemberHost& member);
  // Of a grown cluster: m1's disk from when it was the only member.
  Disk take_first_copy() { return std::move(first_copy_); }
  // Prefers the leader.
  MemberHost& victim();
  // Waits until the member serves, waits to join, or has exited.
  void start(MemberHost& member, bool join = false, const Flags& extra = {});
  // They override earlier flags from each member's next start.
  void add_member_flags(const Flags& flags);
  void kill(MemberHost& member);
  // This member may exit; null: none may.
  void allow_exit(const MemberHost* member) { may_exit_ = member; }

  // The operator's commands (administration.cc).

  // `member remove` and `member add` of a stopped member with this id.
  void remove_and_add(const MemberHost& member, uint64_t id);
  void remove(uint64_t id);
  // All members are stopped. With `new_token` the cluster gets another id.
  void restore(const std::string& backup, int64_t revision, bool new_token, int64_t bump = 0);
  // Proxies do not follow a restore that has neither their cluster ID nor a known parent. From now
  // on, the operator sets their endpoints once a second, because some may be cut off at first.
  void redirect_proxies() { next_redirect_ms_ = kernel_.now_ms(); }
  // Tells the clients' checks that the cluster has discarded everything after `revision`.
  void begin_epoch(int64_t revision, const std::set<HostId>& mirrored);
  // Wipes all other members, and adds them to the cluster of this one in turn.
  void grow_from(const MemberHost& first);
  void create_users();
  void enable_auth();
  // As the periodic hash check of a leader would.
  void raise_corrupt(uint64_t id);
  void put(const std::string& key, const std::string& value, std::string_view accepted_error = {});
  void delete_if_equal(const std::string& key, const std::string& value);
  // At the latest revision, which it returns.
  int64_t compact();
  // Deletes the prefix, compacts, and defragments every member.
  void reclaim_space(const std::string& prefix);
  void disarm_alarms();
  // "Pause" or "Resume".
  void command_autopilot(const std::string& method);
  // From now on CORRUPT is no failure. `diverged`: a member has wrong data with valid checksums.
  void expect_corrupt(bool diverged) {
    ever_damaged_ = true;
    damaged_ = diverged;
  }
  // Writes that bypass the proxies.
  void write_directly(uint64_t count);

 private:
  // After all faults have ended: reconnection back-off, elections, reloads of mirrors, and the
  // audit of service records, which runs once in two TTLs.
  static constexpr uint64_t kRecoveryMs = 30'000;

  void add_features();
  void add_proxy(HostId host, const Options& options);
  void add_watcher(Session& session, const std::string& prefix);
  void add_watch_streams();
  void check_members();
  void check_history_ids();
  // Calls random members, or `only`, until one succeeds or fails with `done_already`.
  template <typename Response, typename Request>
  void administer(std::string_view path, const Request& request, std::string_view done_already = {},
                  const MemberHost* only = nullptr);

  World& world_;
  Kernel& kernel_;
  const Options options_;
  std::string description_;
  std::string initial_cluster_;
  std::string token_ = "simulation";
  Flags member_flags_;
  uint64_t sync_ms_;  // of a healthy disk
  bool ever_damaged_ = false;
  bool damaged_ = false;  // since the backup was last checked
  uint64_t backup_trusted_from_ms_ = 0;
  uint64_t next_redirect_ms_ = kNever;
  std::map<size_t, uint64_t> history_ids_;  // by epoch of the ledger
  Disk first_copy_;
  const MemberHost* may_exit_ = nullptr;
  std::deque<Session> operator_sessions_;  // one for each member
  std::deque<Session> sessions_;
  std::vector<std::unique_ptr<Client>> clients_;
  std::map<HostId, size_t> watchers_;  // by proxy
};

}  // namespace gatehouse::system_sim
