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
    bool with_users;  // authentication will be enabled
    int64_t lease_ttl_s;
    bool autopilot = false;
  };

  // Chooses sizes and flags from the seed, and starts everything.
  Deployment(World& world, const Options& options);

  World& world() { return world_; }
  const std::string& description() const { return description_; }

  void wait(uint64_t ms);
  // Whether the condition became true in time.
  bool wait_until(uint64_t limit_ms, const std::function<bool()>& condition);

  // Ends all faults and starts what is stopped.
  void repair();
  // Requires all members and clients to recover within a bound, then promises progress.
  void await_recovery();
  // Requires the members' stores to be equal.
  void compare_members();

  MemberHost& any_member();
  // Prefers the leader.
  MemberHost& victim();
  void start(MemberHost& member, bool join = false);
  void kill(MemberHost& member);
  // This member may exit; null: none may.
  void allow_exit(const MemberHost* member) { may_exit_ = member; }

  // `member remove` and `member add` of a stopped member with this id.
  void remove_and_add(const MemberHost& member, uint64_t id);
  void remove(uint64_t id);
  // All members are stopped. With `new_token` the cluster gets another id.
  void restore(const std::string& backup, int64_t revision, bool new_token);
  void create_users();
  void enable_auth();
  // As the periodic hash check of a leader would.
  void raise_corrupt(uint64_t id);
  void put(const std::string& key, const std::string& value);
  // Writes that bypass the proxies.
  void write_directly(uint64_t count);

 private:
  void add_proxy(HostId host, const Options& options);
  void add_watcher(Session& session, const std::string& prefix);
  void check_exits();
  // Calls running members until one succeeds or fails with `done_already`.
  template <typename Response, typename Request>
  void administer(std::string_view path, const Request& request,
                  std::string_view done_already = {});

  World& world_;
  Kernel& kernel_;
  std::string description_;
  std::string initial_cluster_;
  std::string token_ = "simulation";
  Flags member_flags_;
  uint64_t sync_ms_;  // of a healthy disk
  const MemberHost* may_exit_ = nullptr;
  std::deque<Session> operator_sessions_;  // one for each member
  std::deque<Session> sessions_;
  std::vector<std::unique_ptr<Client>> clients_;
  std::map<HostId, size_t> watchers_;  // by proxy
};

}  // namespace gatehouse::system_sim
