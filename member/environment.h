// Environment: what a Node is given by the program that runs it. The implementations are Process
// (process.cc) and the simulator's MemberHost.
//
// Clocks, sockets and threads are not passed in. Subsystems use std::chrono, common/net and
// std::thread, and the simulator replaces those when it is linked.
//
// Thread: the one that called run_nodes(). The disk and the entropy are used from all threads.
#pragma once

#include <functional>
#include <memory>

#include "common/env/entropy.h"
#include "common/loop/event_loop.h"
#include "common/metrics/metrics.h"
#include "member/autopilot/disk_guard.h"
#include "member/backup/target.h"
#include "member/replica/storage.h"
#include "member/wal/writer.h"

namespace gatehouse::member {

class Node;

class Environment {
 public:
  virtual autopilot::Disk disk() = 0;
  virtual env::Entropy& entropy() = 0;
  // The writer may take `storage.log`. It is destroyed before the storage and the loop.
  virtual std::unique_ptr<wal::LogWriter> make_log_writer(replica::Storage& storage,
                                                          env::Executor& raft_loop,
                                                          wal::WriterCallbacks callbacks) = 0;
  virtual Result<std::unique_ptr<backup::Target>> open_backup_target(
      const backup::TargetOptions& options) = 0;
  virtual void add_process_metrics(metrics::Registry& registry) = 0;

  // Runs `loop` while the member waits for a place in a cluster. A request to stop calls `cancel`
  // on that loop.
  virtual void run_joiner(loop::EventLoop& loop, const std::function<void()>& cancel) = 0;
  // Calls node.serve(). A request to stop calls node.stop().
  virtual void run_node(Node& node) = 0;
  virtual bool stop_requested() const = 0;

  // The cluster has accepted the node.
  virtual void on_ready() = 0;
  // The node has begun to drain, for a reason other than to rejoin.
  virtual void on_stopping() = 0;

 protected:
  ~Environment() = default;
};

}  // namespace gatehouse::member
