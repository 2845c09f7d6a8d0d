// Bucket: the backup target that all members of a simulation share, with injected faults.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "member/backup/target.h"
#include "tests/sim/system/kernel.h"

namespace gatehouse::system_sim {

class Bucket {
 public:
  using Objects = std::map<std::string, std::string>;
  enum class Fault : uint8_t {
    kNone,
    kErrors,  // some requests fail, before or after they take effect
    kSlow,
    kStalled,        // requests time out
    kFull,           // only writes fail
    kStalledParts,   // only uploads of snapshots time out
    kNoCredentials,  // every request fails at once
  };

  explicit Bucket(Kernel& kernel) : kernel_(kernel) {}

  // For a member: requests take time and suffer the current fault.
  std::unique_ptr<backup::Target> connect();
  // For checks: immediate and reliable. `objects` outlives the target.
  static std::unique_ptr<backup::Target> inspect(Objects& objects);

  void set_fault(Fault fault) { fault_ = fault; }
  Objects& objects() { return objects_; }

 private:
  class Connection;

  Kernel& kernel_;
  Objects objects_;
  Fault fault_ = Fault::kNone;
};

}  // namespace gatehouse::system_sim
