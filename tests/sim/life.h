// Life: one seed, from the first start of a cluster to the verdict: a while of faults, then none,
// after which the members have to agree and everything is looked at.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "common/log/log.h"

namespace gatehouse::sim {

struct LifeOptions {
  uint64_t seed = 0;
  bool print = false;  // each event, on standard error
  log::Logger logger;  // of the members
  bool autopilot = false;  // system simulation: for this seed too, not only for every fifth
  bool histories = false;  // every seed runs one of system/history_incidents.h
  bool hosts = false;      // every seed runs system/host_incidents.h
  bool watches = false;    // every seed has the clients of system/watch_streams.h
  bool lies = false;       // every seed has the watches of system/lying_watches.h
  bool neighbors = false;  // every seed has the heavy client of system/neighbors.h
};

struct Life {
  enum class Verdict : uint8_t { kFine, kLiveness, kCorrectness } verdict = Verdict::kFine;
  std::string why;

  uint64_t hash = 0;  // of all that happened
  // How much happened: a simulation in which nothing does would find nothing.
  std::map<std::string, uint64_t> counts;
};

Life live(const LifeOptions& options);

// Adds up what happened.
void add(Life& sum, const Life& life);

}  // namespace gatehouse::sim
