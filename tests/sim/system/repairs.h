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

  Deployment& deployment_;
  World& world_;
  Kernel& kernel_;
  const std::function<void()> storm_;
  std::map<HostId, Expectation> expected_;
};

}  // namespace gatehouse::system_sim
