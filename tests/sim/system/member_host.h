// MemberHost: a machine with a disk, and the member process on it. The process consists of the
// parts that member/member.cc assembles: state machine, replica, peer transport and client API.
//
// start() and kill() run event loops, so they must not be called from a turn.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "common/log/log.h"
#include "member/mvcc/store.h"
#include "member/replica/progress.h"
#include "tests/sim/system/kernel.h"
#include "tests/sim/system/program.h"
#include "tests/sim/system/storage.h"

namespace gatehouse::system_sim {

class MemberHost {
 public:
  MemberHost(Kernel& kernel, HostId host);
  ~MemberHost();

  HostId host() const { return host_; }
  std::string name() const { return "m" + std::to_string(host_); }

  // `flags` are added to the name, the URLs and the data directory.
  void start(Flags flags);
  // A power loss: writes that were not synced may be lost.
  void kill();
  bool running() const { return process_ != nullptr; }
  // Why the process refused to start or wants to exit. OK otherwise, and after kill().
  const Status& exit_status() const { return exit_status_; }

  // How long a sync of the WAL takes from now on; kNever: it hangs.
  void set_sync_time(uint64_t ms);
  Disk copy_disk() const { return disk_->crash(0, /*survival=*/1); }
  void replace_disk(Disk disk);

  // While it is running.
  uint64_t id() const;
  bool ready() const;
  const replica::Progress& progress() const;
  const mvcc::Store& store() const;
  backend::Backend& backend();

 private:
  class Process;

  Kernel& kernel_;
  const HostId host_;
  const log::Logger logger_;
  Disk disk_ = empty_disk();
  uint64_t sync_ms_ = 1;
  Status exit_status_;
  std::unique_ptr<Process> process_;
};

}  // namespace gatehouse::system_sim
