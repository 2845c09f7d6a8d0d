// ClientSide: the loops of a Node that serve clients, a Worker on each, and the listeners.
//
// Thread: the node's main thread, whose loop accepts the connections.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "common/base/client_memory.h"
#include "common/httpio/connection_log.h"
#include "common/rpc/memory_budget.h"
#include "member/raft_side.h"
#include "member/worker.h"

namespace gatehouse::member {

class ClientSide {
 public:
  // `raft` is open, with one lane for each of `loops`. All references outlive this object.
  ClientSide(NodeState& node, RaftSide& raft, loop::EventLoop& main_loop, size_t loops);

  // Binds the client and metrics URLs. drain() is required afterwards, even after an error.
  Status listen();
  std::vector<loop::EventLoop*> loops() const { return loops_.loops(); }

  // Shutdown, in this order.
  void report_not_serving() { health_.shut_down(); }
  // Ends streams. `done` runs on the main loop when all calls have finished, or at the deadline.
  void drain(uint64_t deadline_ms, const std::function<void()>& done);
  void close_servers();
  // Fails the calls that still wait for the replica.
  void stop_workers();
  void destroy_workers();
  void join() { loops_.join(); }

 private:
  // Each has up to 16 reads in flight.
  static constexpr size_t kDiskReadThreads = 32;

  NodeState& node_;
  const Options& options_ = node_.options;
  loop::EventLoop& loop_;
  rpc::MemoryBudget sort_budget_{client_memory::budget_bytes()};
  loop::LoopThreads loops_;
  env::BackgroundThreads disk_reads_{"disk-read", kDiskReadThreads};
  env::BackgroundThreads disk_lists_{"disk-list", kDiskReadThreads};
  std::optional<transcode::Transcoder> transcoder_;
  std::optional<web::Cors> cors_;
  rpc::HealthService health_;
  std::optional<Shared> shared_;
  std::vector<std::unique_ptr<Worker>> workers_;
  httpio::ConnectionLog connection_log_{node_.logger};
  std::vector<std::unique_ptr<httpio::HttpServer>> servers_;
  size_t servers_left_ = 0;
};

}  // namespace gatehouse::member
