#include "proxy/host/dns/server.h"

#include <netinet/in.h>

#include <utility>
#include <vector>

#include "common/loop/descriptors.h"
#include "common/loop/socket.h"
#include "common/net/local_addresses.h"

namespace gatehouse::dns {

namespace {

Transport transport_from(const loop::SocketAddress& peer) {
  bool loopback = false;
  if (peer.family() == AF_INET) {
    const in_addr& address = reinterpret_cast<const sockaddr_in*>(peer.get())->sin_addr;
    loopback = ntohl(address.s_addr) >> 24 == IN_LOOPBACKNET;
  } else if (peer.family() == AF_INET6) {
    const in6_addr& address = reinterpret_cast<const sockaddr_in6*>(peer.get())->sin6_addr;
    loopback = IN6_IS_ADDR_LOOPBACK(&address) ||
               (IN6_IS_ADDR_V4MAPPED(&address) && address.s6_addr[12] == IN_LOOPBACKNET);
  }
  return loopback ? Transport::kLoopbackUdp : Transport::kUdp;
}

}  // namespace

Server::Server(loop::EventLoop& loop, Zones zones, sources::RecordSource& records,
               sources::Cluster& cluster, sources::KeptContext& kept, metrics::Registry& registry)
    : loop_(loop),
      logger_(cluster.logger()),
      responder_(loop, std::move(zones), records, cluster, registry, logger_) {
  responder_.keep_instances(kept);
  responder_.resolve_external_hosts([&loop](const std::string& host, ExternalHosts::Done done) {
    return loop::look_up_host(loop, host, std::move(done));
  });
}

void Server::answer(std::string_view query, const loop::DatagramSocket::Route& from,
                    bool may_wait) {
  std::string awaited;
  const std::string response =
      responder_.respond(query, transport_from(from.peer), may_wait ? &awaited : nullptr);
  if (!awaited.empty()) {
    return responder_.wait(awaited, [this, query = std::string(query), from] {
      answer(query, from, /*may_wait=*/false);
    });
  }
  if (!response.empty() && !datagrams_->send(response, from)) responder_.metrics().dropped.add();
}

Result<net::Address> Server::listen(const net::Address& address, loop::ListeningSockets* sockets) {
  const Result<std::vector<loop::SocketAddress>> candidates = net::local_addresses(address);
  if (!candidates.ok()) return candidates.status();
  // The port that the kernel chooses for UDP may be another's for TCP.
  constexpr int kTries = 10;
  Status status;
  for (const loop::SocketAddress& candidate : *candidates) {
    for (int i = 0; i < (address.port == 0 ? kTries : 1); ++i) {
      status = bind(candidate, sockets);
      if (!status.ok()) continue;
      net::Address bound = address;
      bound.port = datagrams_->local_address().port();
      return bound;
    }
  }
  return status;
}

Status Server::bind(const loop::SocketAddress& address, loop::ListeningSockets* sockets) {
  auto datagrams = loop::DatagramSocket::bind(
      loop_, address,
      [this](std::string_view query, const loop::DatagramSocket::Route& from) {
        answer(query, from, /*may_wait=*/query.size() <= kMaxUdpBytes);
      },
      sockets);
  if (!datagrams.ok()) return datagrams.status();
  auto acceptor = loop::Acceptor::listen(
      loop_, (*datagrams)->local_address(),
      {.ceiling = [] { return loop::descriptor_ceilings().overflow; }, .sockets = sockets},
      [this](UniqueFd fd) { accept(std::move(fd)); },
      [this](const Status& why) {
        LOG_WARN_LIMITED(logger_, "temporarily not accepting DNS connections",
                         {"error", why.message()});
      });
  if (!acceptor.ok()) return acceptor.status();
  acceptor_ = *std::move(acceptor);
  datagrams_ = *std::move(datagrams);
  acceptor_->pause();
  return Status();
}

void Server::serve() {
  acceptor_->resume();
  datagrams_->start_reading();
}

void Server::retire(UniqueFunction<void()> done) {
  acceptor_.reset();
  if (datagrams_) datagrams_->stop_reading();
  retired_ = std::move(done);
  check_retired();
}

void Server::check_retired() {
  constexpr uint64_t kCheckMs = 20;
  if (connections_.empty() && responder_.pending() == 0) return close();
  retire_timer_.arm(kCheckMs);
}

void Server::close() {
  responder_.hurry();  // no other process can answer a query that this one has read
  acceptor_.reset();
  if (datagrams_) datagrams_->close();
  if (retired_) std::exchange(retired_, nullptr)();
}

void Server::accept(UniqueFd fd) {
  auto socket = loop::Socket::adopt(loop_, std::move(fd));
  if (!socket.ok()) return;  // the peer is gone already
  const auto place = connections_.emplace(connections_.end());
  *place = std::make_unique<Connection>(loop_, *std::move(socket), responder_, [this, place] {
    loop_.destroy_later(std::move(*place));
    connections_.erase(place);
    if (acceptor_) acceptor_->resume();
  });
  if (connections_.size() == kMaxConnections) acceptor_->pause();
}

}  // namespace gatehouse::dns
