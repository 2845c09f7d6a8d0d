// Node: one run of a member, from opening its data directory to closing it. It decides the order in
// which the parts start and stop. The product and the simulator both run it through run_nodes().
//
//   Environment ── Node ─┬─ NodeState    stored state, metrics, TLS, background pool
//                        ├─ RaftSide     replica, peers, backup, hash checks, autopilot
//                        └─ ClientSide   workers and listeners
//
// Thread: the one that constructed it, which runs the main loop, unless stated otherwise.
#pragma once

#include <future>
#include <mutex>
#include <optional>
#include <vector>

#include "member/autopilot/joiner.h"
#include "member/client_side.h"
#include "member/node_state.h"
#include "member/raft_side.h"

namespace gatehouse::member {

// Runs a Node, and a new one whenever the autopilot has to rejoin. Returns why the member could not
// start or continue; OK if it was asked to stop or was removed from the cluster.
Status run_nodes(const Options& options, Environment& environment, const log::Logger& logger);

class Node final : private RaftSide::Owner {
 public:
  Node(const Options& options, Environment& environment, const log::Logger& logger);
  ~Node();

  // Once. `setback` is how the previous node of this process ended, and is set to how this one did.
  Status run(autopilot::Setback& setback);

  // The following are for Environment::run_node(), and valid until it returns.

  // Runs the main loop until the node has drained.
  void serve();
  // Hands over leadership and lets the calls in flight finish. On the main loop.
  void stop();
  // Stops without either, and makes `why` the result of run(). Any thread.
  void fail(const Status& why) override;

  loop::EventLoop& main_loop() { return loop_; }
  std::vector<loop::EventLoop*> other_loops();
  StateMachine& state() { return state_; }
  const replica::Progress& progress() { return raft_.replica().progress(); }
  const metrics::Registry& registry() const { return node_.registry; }

 private:
  Status start(const autopilot::Setback& previous);
  Status open_state(const autopilot::Setback& previous);
  void add_metrics();
  void on_accepted() override;
  void serve_clients();
  void shut_down_for(const Status& why);
  // Any thread. The first call decides the result of await_start().
  void settle_start(const Status& verdict);
  void await_start();
  void drain_servers();

  const Options& options_;
  Environment& environment_;
  const log::Logger logger_;
  loop::EventLoop loop_;
  NodeState node_{options_, environment_, logger_};
  StateMachine& state_ = node_.state;
  // Destroyed after the Raft loop, whose remaining tasks may refer to the clients' loops.
  std::optional<ClientSide> clients_;
  RaftSide raft_{node_, *this};

  std::once_flag start_settled_;
  std::promise<Status> start_verdict_;
  autopilot::Setback setback_;
  Status failure_;
  bool draining_ = false;
};

}  // namespace gatehouse::member
