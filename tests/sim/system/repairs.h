// Repairs: incidents that members with --autopilot must handle without an operator. An object
// serves one incident, which begins with a healthy deployment.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "tests/sim/system/deployment.h"

namespace gatehouse::system_sim {

class Repairs {
 public:
  // `storm` injects overlapping crashes and partitions.
  Repairs(Deployment& deployment, std::function<void()> storm);

  void data_loss();
  void interrupted_rejoin();
  void stale_data();
  void corruption();
  void wiped_majority();
  void low_disk();
  void removal();

  // Where the autopilot must hold back (restraint.cc).
  void full_minority();
  void full_majority();
  void wrong_directory_rolled_out();
  void paused();
  void diverged_member();
  void groundless_alarm();
  void older_copy_votes();
  void older_copy_waits();
  void moved_directories();

  // Ends all faults. Requires a full set of voters without alarms, in which exactly the members
  // that lost data have new IDs.
  void await_repair();

 private:
  struct Expectation {
    uint64_t former_id = 0;
    enum { kSameId, kNewId, kEither } identity = kSameId;
    bool sets_data_aside = false;
  };

  void destroy_data(MemberHost& member);
  MemberHost& next_to(const MemberHost& member);
  void restart_all();
  void forbid(const std::string& what, const std::function<bool()>& condition);

  Deployment& deployment_;
  World& world_;
  Kernel& kernel_;
  const std::function<void()> storm_;
  std::map<HostId, Expectation> expected_;
};

}  // namespace gatehouse::system_sim
