#include "proxy/entrances.h"

#include <sys/stat.h>

#include <utility>

#include "proxy/debug_pages.h"
#include "proxy/settings.h"

namespace gatehouse::proxy {

namespace {

// Only calls in flight get the whole --drain-timeout; a frozen client must not delay a restart.
constexpr uint64_t kDrainIdleMs = 500;

// Requests of one entrance on one loop.
class Usher final : public http::RequestHandler {
 public:
  Usher(Router& router, const Entrance& entrance) : router_(router), entrance_(entrance) {}
  std::unique_ptr<http::StreamHandler> on_request(http::ServerStream& stream) override {
    return router_.start(stream, entrance_);
  }

 private:
  Router& router_;
  const Entrance entrance_;
};

void add_traffic_metrics(metrics::Registry& registry, const httpio::HttpServer& server) {
  registry.computed_counter("gatehouse_proxy_client_received_bytes_total",
                            "Bytes received from clients, as on the wire.",
                            [&] { return double(server.traffic().bytes_received); });
  registry.computed_counter("gatehouse_proxy_client_sent_bytes_total",
                            "Bytes sent to clients, as on the wire.",
                            [&] { return double(server.traffic().bytes_sent); });
  registry.computed_counter("gatehouse_proxy_client_connections_total",
                            "Connections accepted from clients.",
                            [&] { return double(server.traffic().connections_opened); });
  registry.computed_gauge("gatehouse_proxy_client_connections", "Open client connections.",
                          [&] { return double(server.traffic().open()); });
  registry.computed_counter("gatehouse_proxy_client_handshake_failures_total",
                            "Connections rejected because the TLS handshake failed or was missing.",
                            [&] { return double(server.traffic().handshakes_failed); });
}

}  // namespace

Entrances::Entrances(loop::EventLoop& loop, const std::vector<loop::EventLoop*>& loops,
                     RouterOn router_on, const Options& options, const Routes& routes,
                     Process& process)
    : routes_(routes),
      sockets_(*process.sockets),
      default_address_(!options.listen_addr_given),
      logger_(process.logger),
      connection_log_(process.logger) {
  const auto add = [&](const Entrance& entrance, std::vector<net::Address> addresses) {
    httpio::HttpServerOptions listening = server_options(options);
    listening.pages = &process.pages;
    listening.listener.socket.sockets = process.sockets;
    listening.connection.drain_idle_ms = kDrainIdleMs;
    listening.page = kConnectionsPage;
    listening.listener.first_worker = doors_.size();
    // Who watches over the proxy gets in by --metrics-addr, whatever its neighbours do.
    if (process.client_limits && !entrance.admin && !entrance.trusted) {
      listening.connection.admission = &*process.client_limits;
    }
    auto server = std::make_unique<httpio::HttpServer>(
        loop, loops,
        [router_on, entrance](env::Executor& executor) -> std::unique_ptr<http::RequestHandler> {
          return std::make_unique<Usher>(router_on(executor), entrance);
        },
        listening, &connection_log_);
    if (!entrance.admin && !entrance.trusted) {
      add_traffic_metrics(entrance.route ? routes[*entrance.route]->registry : process.registry,
                          *server);
    }
    doors_.push_back({entrance, std::move(addresses), std::move(server)});
  };
  add({}, options.listen_addresses);
  for (size_t i = 0; i < options.routes.size(); ++i) {
    const std::vector<net::Address>& own = options.routes[i].listen_addresses;
    if (!own.empty()) add({.route = i}, own);
  }
  if (options.metrics_address) add({.admin = true}, {*options.metrics_address});
  if (!options.services_socket.empty()) {
    add({.trusted = true}, {{.kind = net::Address::Kind::kUnix, .path = options.services_socket}});
  }
}

Status Entrances::open(tls::ReloadingContext* tls) {
  for (size_t i = default_address_ ? 1 : 0; i < doors_.size(); ++i) {
    GATEHOUSE_RETURN_IF_ERROR(listen(doors_[i], doors_[i].addresses, tls));
  }
  const Door& clients = doors_.front();
  const std::vector<net::Address> activated = unclaimed_addresses();
  return listen(clients, default_address_ && activated.empty() ? clients.addresses : activated,
                tls);
}

std::vector<net::Address> Entrances::unclaimed_addresses() const {
  std::vector<net::Address> addresses;
  for (const loop::ListeningSockets::Entry& socket : sockets_.unclaimed_from_systemd()) {
    const Result<net::Address> address = net::parse_address(socket.address.to_string());
    if (socket.type == SOCK_STREAM && address.ok()) addresses.push_back(*address);
  }
  return addresses;
}

Status Entrances::listen(const Door& door, const std::vector<net::Address>& addresses,
                         tls::ReloadingContext* tls) {
  for (const net::Address& address : addresses) {
    // etcd serves --metrics-addr=http://… without TLS whatever clients get.
    const bool clear_too =
        door.entrance.admin && address.security == net::Address::Security::kClear;
    const Result<net::Address> bound =
        door.server->listen(address, door.entrance.trusted ? nullptr : tls, clear_too);
    if (!bound.ok()) return bound.status();
    if (door.entrance.trusted) {
      // This also refuses an abstract socket, which anyone could reach.
      if (::chmod(address.path.c_str(), 0660) != 0) {
        return invalid_argument("--services-socket: cannot set the mode of " + address.path);
      }
      LOG_INFO(logger_, "listening for service commands", {"address", bound->to_string()});
    } else if (door.entrance.admin) {
      LOG_INFO(logger_, "listening for metrics requests", {"address", bound->to_string()});
    } else if (door.entrance.route) {
      LOG_INFO(logger_, "listening for clients of a route", {"address", bound->to_string()},
               {"tls", tls != nullptr}, {"route", routes_[*door.entrance.route]->name});
    } else {
      client_addresses_.push_back(*bound);
      LOG_INFO(logger_, "listening for gRPC and REST requests from clients",
               {"address", bound->to_string()}, {"tls", tls != nullptr});
    }
  }
  return Status();
}

void Entrances::drain(uint64_t deadline_ms) {
  for (const Door& door : doors_) door.server->drain(deadline_ms, [] {});
}

void Entrances::retire(UniqueFunction<void()> done) {
  drained_ = std::move(done);
  open_ = doors_.size();
  for (const Door& door : doors_) {
    door.server->retire([this] {
      if (--open_ == 0) drained_();
    });
  }
}

}  // namespace gatehouse::proxy
