// Handover: the state that a process passes to its successor in an upgrade. Other releases read and
// write it too.
//
// It has a line for each check, with its key and its failure, both quoted; a passing check has "".
// Each lease has a line of the same form. Its text is the lease's ID and TTL, and then each key and
// value, quoted.
//
// Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "proxy/host/checks/instance.h"

namespace gatehouse::agent {

struct Handover {
  struct Lease {
    int64_t id = 0;  // 0: none
    int64_t ttl_s = 0;
    std::map<std::string, std::string> records;  // "": the successor must write it again
  };

  // Stops at the first malformed line.
  static Handover parse(const std::string& state);
  // The message is bounded, so values beyond a limit are left out.
  std::string format() const;

  Lease records;
  Lease statuses;
  std::map<uint32_t, Lease> markers;  // by keep-if-lost, in seconds
  Verdicts verdicts;
};

}  // namespace gatehouse::agent
