// MemberHost: a machine with a disk, and the member process on it. The process is
// member::run_nodes() in a simulated member::Environment.
//
// Only the scenario may start and end processes.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "common/log/log.h"
#include "member/alarm/alarm_store.h"
#include "member/membership/members.h"
#include "member/mvcc/store.h"
#include "member/replica/progress.h"
#include "tests/sim/system/bucket.h"
#include "tests/sim/system/kernel.h"
#include "tests/sim/system/program.h"
#include "tests/sim/system/storage.h"

namespace gatehouse::member {
class Node;
}

namespace gatehouse::system_sim {

class MemberHost {
 public:
  MemberHost(Kernel& kernel, HostId host, Bucket& bucket);

  HostId host() const { return host_; }
  std::string name() const { return "m" + std::to_string(host_); }

  // `flags` follow the name, the URLs and the data directory. Does not wait for the process.
  void start(const Flags& flags);
  // A power loss: writes that were not synced may be lost.
  void kill();
  // From now on, kill() ends only the process.
  void keep_unsynced_writes() { keeps_unsynced_ = true; }
  // As SIGTERM, while it is running. The process ends by itself.
  void terminate();
  bool alive() const;
  // The process is alive, and its node serves.
  bool running() const;
  // It is running, and the cluster has accepted it.
  bool ready() const;
  // With --autopilot: the process is alive and waits for a place in the cluster.
  bool joining() const;
  // Why the process has exited unasked. OK otherwise, and after kill().
  Status exit_status() const;

  // How long a sync of the WAL takes from now on; kNever: it hangs.
  void set_sync_time(uint64_t ms);
  Disk copy_disk() const { return disk_->crash(0, /*survival=*/1); }
  void replace_disk(Disk disk);
  // From now on all files are copies, as after `cp`. replace_disk() alone is a volume snapshot.
  void recreate_files() { ++birth_ns_; }
  env::SimFileSystem& disk() { return *disk_; }
  // The autopilot sees this much free space, less the size of the database.
  static constexpr uint64_t kDiskBytes = uint64_t{16} << 30;
  void set_capacity(uint64_t bytes) { capacity_bytes_ = bytes; }

  // While it is running.
  uint64_t id() const;
  uint64_t cluster_id() const;
  uint64_t history_id() const;
  const replica::Progress& progress() const;
  const mvcc::Store& store() const;
  backend::Backend& backend();
  std::shared_ptr<const membership::Members> members() const;
  std::vector<alarm::Alarm> alarms() const;
  bool has_alarm() const { return running() && !alarms().empty(); }
  bool has_leader() const { return running() && progress().leader != 0; }
  bool has_condition(std::string_view cause) const;
  // The value of a series without labels.
  double metric(const std::string& series) const;

 private:
  class Process;

  member::Node& node() const;

  Kernel& kernel_;
  const HostId host_;
  const log::Logger logger_;
  Bucket& bucket_;
  // A killed process keeps itself and its former disk until its threads have ended.
  std::shared_ptr<env::SimFileSystem> disk_ = empty_disk();
  std::shared_ptr<Process> process_;
  bool keeps_unsynced_ = false;
  uint64_t sync_ms_ = 1;
  uint64_t birth_ns_ = 1;
  uint64_t capacity_bytes_ = kDiskBytes;
};

}  // namespace gatehouse::system_sim
