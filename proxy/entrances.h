// Entrances: where requests come in: the addresses for all routes, those that a route has for
// itself, and the one for who watches over the proxy.
//
// Thread: the loop's, the routers' aside.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "common/base/status.h"
#include "common/base/unique_function.h"
#include "common/env/executor.h"
#include "common/httpio/connection_log.h"
#include "common/httpio/server.h"
#include "common/loop/event_loop.h"
#include "common/net/address.h"
#include "common/tls/reloading_context.h"
#include "proxy/options/options.h"
#include "proxy/process.h"
#include "proxy/router.h"

namespace gatehouse::proxy {

class Entrances {
 public:
  // The router of a loop, on whose thread it is asked for.
  using RouterOn = std::function<Router&(const env::Executor& executor)>;

  // `loops` serve what `loop` accepts. All that is referred to outlives it.
  Entrances(loop::EventLoop& loop, const std::vector<loop::EventLoop*>& loops, RouterOn router_on,
            const Options& options, const Routes& routes, Process& process);

  // Listens on all addresses, or up to the first that fails. `tls` is null for clear text.
  // Stream sockets from systemd that nothing has claimed by then serve clients, and replace the
  // default --listen-addr.
  Status open(tls::ReloadingContext* tls);
  // After open(): the first address that has been bound for clients.
  const net::Address& client_address() const { return client_addresses_.at(0); }

  // As in HttpServer. retire() comes first, once, and must be done before the destruction.
  void retire(UniqueFunction<void()> done);
  void drain(uint64_t deadline_ms);

 private:
  struct Door {
    Entrance entrance;
    std::vector<net::Address> addresses;
    std::unique_ptr<httpio::HttpServer> server;
  };

  Status listen(const Door& door, const std::vector<net::Address>& addresses,
                tls::ReloadingContext* tls);
  std::vector<net::Address> unclaimed_addresses() const;

  const Routes& routes_;
  const loop::ListeningSockets& sockets_;
  const bool default_address_;
  const log::Logger logger_;
  httpio::ConnectionLog connection_log_;
  std::vector<Door> doors_;
  std::vector<net::Address> client_addresses_;
  size_t open_ = 0;  // that have not drained
  UniqueFunction<void()> drained_;
};

}  // namespace gatehouse::proxy
