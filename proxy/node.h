// Node: a proxy's routes, loops, listeners and agent, and the order in which they start and stop.
// The product (proxy.h) and the simulator both run it.
//
// Thread: the main loop's.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "common/env/file_system.h"
#include "proxy/host_cluster.h"
#include "proxy/lifecycle.h"
#include "proxy/mirrored_records.h"

namespace gatehouse::proxy {

class Node {
 public:
  // `files` holds --mirror-dir. All references outlive the node.
  Node(loop::EventLoop& main_loop, const Options& options, env::FileSystem& files,
       upgrade::Inheritance& inheritance, const log::Logger& logger);
  ~Node();

  metrics::Registry& registry() { return process_.registry; }

  // Loads the routes, starts the loops and opens the listeners. If it succeeds, serve() must
  // follow, and the other functions may be called.
  Status start();
  // Runs the main loop until the node has drained. If a listener or a takeover failed in start(),
  // it drains immediately and returns that error.
  Status serve();

  void stop() { lifecycle_->stop(); }
  void start_upgrade() { lifecycle_->start_upgrade(); }
  // Replaces the members of the route with this name. They may belong to another cluster.
  Status change_endpoints(const std::string& name, const Destination& destination);
  const Routes& routes() const { return routes_; }

 private:
  class Routers;

  Status load();
  void create_agent();
  Status open_dns();

  loop::EventLoop& loop_;
  const Options& options_;
  env::FileSystem& files_;
  upgrade::Inheritance& inheritance_;
  Process process_;
  const log::Logger& logger_ = process_.logger;
  HostState host_;
  Routes routes_;
  std::unique_ptr<tls::ReloadingContext> client_tls_;  // null for clear text
  std::optional<loop::LoopThreads> threads_;
  std::unique_ptr<Routers> routers_;
  // These four belong to the first loop.
  std::optional<HostCluster> host_cluster_;
  std::unique_ptr<MirroredRecords> dns_records_;
  std::unique_ptr<agent::Agent> agent_;
  std::vector<std::unique_ptr<debug::Pages::Source>> agent_pages_;
  std::optional<Entrances> entrances_;
  std::optional<Lifecycle> lifecycle_;
  Status prepared_;
};

}  // namespace gatehouse::proxy
