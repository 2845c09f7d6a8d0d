// Neighborhood: a heavy client of the first proxy, which makes calls wait in the proxy's queue. The
// deployment's own clients are the bystanders, and keep all their checks.
//
// Simulated members need no time to compute, so the proxy gets a slow link to overload instead.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "tests/sim/system/deployment.h"
#include "tests/sim/system/neighbor_clients.h"

namespace gatehouse::system_sim {

class Neighborhood {
 public:
  static Neighbor::Habits choose_habits(Kernel& kernel);
  // What a batch of seeds with these counts should have reached, but has not.
  static std::optional<std::string> missing_coverage(const std::map<std::string, uint64_t>& counts);

  // Starts the load on a healthy deployment. Logins require that authentication is enabled.
  Neighborhood(Deployment& deployment, const Neighbor::Habits& habits);

  std::string describe() const;
  // The first burst passes the queue at once, and bystanders may have to wait for its transfer.
  Bounds widen(const Bounds& bounds) const;

  // Lets the load run with no fault but lost packets. Other faults may follow.
  void run_without_faults();
  // After the faults have ended: requires that the neighbor is served again, ends the load, and
  // requires that nothing of it remains in the proxy.
  void finish();

 private:
  void count_waits();

  Deployment& deployment_;
  World& world_;
  Kernel& kernel_;
  const ProxyHost& proxy_;
  const Neighbor::Habits habits_;
  const uint64_t link_bytes_per_ms_;
  uint64_t counted_waits_;
  WriteAudit audit_;
  std::optional<Neighbor> neighbor_;
  std::optional<HastyWriter> hasty_writer_;
};

}  // namespace gatehouse::system_sim
