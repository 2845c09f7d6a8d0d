// MemberHost: a machine with a disk, and the member process on it. The process consists of the
// parts that member/member.cc assembles: state machine, replica, peer transport and client API.
//
// start(), kill() and supervise() run event loops, so they must not be called from a turn.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "common/log/log.h"
#include "member/autopilot/joiner.h"
#include "member/membership/members.h"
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
  // With --autopilot: the process is waiting for a place in the cluster, and is not running() yet.
  bool joining() const { return joining_ != nullptr; }
  // Moves between joining and running, as the loop in member::run() does.
  void supervise();
  // Why the process refused to start or wants to exit. OK otherwise, and after kill().
  const Status& exit_status() const { return exit_status_; }

  // How long a sync of the WAL takes from now on; kNever: it hangs.
  void set_sync_time(uint64_t ms);
  Disk copy_disk() const { return disk_->crash(0, /*survival=*/1); }
  void replace_disk(Disk disk);
  env::SimFileSystem& disk() { return *disk_; }
  // The autopilot sees this much free space, less the size of the database.
  static constexpr uint64_t kDiskBytes = uint64_t{16} << 30;
  void set_capacity(uint64_t bytes) { capacity_bytes_ = bytes; }

  // While it is running.
  uint64_t id() const;
  bool ready() const;
  const replica::Progress& progress() const;
  const mvcc::Store& store() const;
  backend::Backend& backend();
  std::shared_ptr<const membership::Members> members() const;
  bool has_alarm() const;

 private:
  class Process;
  struct Joining;

  void launch(const autopilot::Setback& setback);
  void open(const std::optional<member::InitialMembers>& admitted);
  autopilot::Disk autopilot_disk();

  Kernel& kernel_;
  const HostId host_;
  const log::Logger logger_;
  Disk disk_ = empty_disk();
  uint64_t sync_ms_ = 1;
  Status exit_status_;
  uint64_t capacity_bytes_ = kDiskBytes;
  const member::Options* options_ = nullptr;  // of the last start
  std::unique_ptr<Joining> joining_;
  std::unique_ptr<Process> process_;
};

}  // namespace gatehouse::system_sim
