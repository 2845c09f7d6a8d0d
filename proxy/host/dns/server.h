// Server: DNS by UDP and TCP at one address. What it answers: look_up.h; when it does not:
// responder.h.
//
// Nobody is asked to use it, so it is small where it could be misused: a datagram is answered with
// one of kMaxUdpBytes at most, nothing is queued for it, and connections are few and short.
//
// Thread: the loop's.
#pragma once

#include <cstddef>
#include <list>
#include <memory>

#include "common/base/result.h"
#include "common/loop/acceptor.h"
#include "common/loop/datagram_socket.h"
#include "common/loop/event_loop.h"
#include "common/net/address.h"
#include "proxy/host/dns/connection.h"
#include "proxy/host/dns/responder.h"
#include "proxy/host/sources/cluster.h"

namespace gatehouse::dns {

class Server {
 public:
  // More wait in the backlog.
  static constexpr size_t kMaxConnections = 256;

  // All references outlive it.
  Server(loop::EventLoop& loop, Zones zones, sources::RecordSource& records,
         sources::Cluster& cluster, sources::KeptContext& kept, metrics::Registry& registry);

  // Once. Returns the address with the port that the kernel chose where it was 0. Errors name it.
  Result<net::Address> listen(const net::Address& address, loop::ListeningSockets* sockets);
  // After listen(). Until this call, queries and connections are left to any other process that has
  // the sockets, so that none is lost if this one fails to start.
  void serve();

  // After listen(). Leaves new queries and connections to the next process. `done` is called once
  // those that have arrived here are finished, or after close().
  void retire(UniqueFunction<void()> done);
  // Frees the address.
  void close();

  Status readiness() { return responder_.readiness(); }
  size_t connections() const { return connections_.size(); }
  size_t lease_calls() const { return responder_.leases().calls(); }

 private:
  Status bind(const loop::SocketAddress& address, loop::ListeningSockets* sockets);
  void check_retired();
  void accept(UniqueFd fd);
  void answer(std::string_view query, const loop::DatagramSocket::Route& from, bool may_wait);

  loop::EventLoop& loop_;
  const log::Logger logger_;
  Responder responder_;
  std::unique_ptr<loop::Acceptor> acceptor_;
  std::unique_ptr<loop::DatagramSocket> datagrams_;
  std::list<std::unique_ptr<Connection>> connections_;
  UniqueFunction<void()> retired_;
  env::Timer retire_timer_{loop_, [this] { check_retired(); }};
};

}  // namespace gatehouse::dns
