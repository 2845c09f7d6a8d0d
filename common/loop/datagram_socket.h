// DatagramSocket: a UDP socket that answers who writes to it.
//
// Nothing is queued on the way out: what the kernel does not take at once is dropped, as the
// network may drop any datagram, and clients ask again.
#pragma once

#include <array>
#include <cstddef>
#include <memory>
#include <string_view>

#include "common/base/result.h"
#include "common/base/unique_function.h"
#include "common/loop/event_loop.h"
#include "common/loop/socket_address.h"

namespace gatehouse::loop {

class ListeningSockets;

class DatagramSocket {
 public:
  // Datagrams read in one turn: a flood of them must not keep the loop from what else it serves.
  static constexpr int kMaxReadsPerTurn = 16;

  // The way back: who wrote, and to which address of this host. From another one the answer would
  // be a stranger's to the client.
  struct Route {
    SocketAddress peer;

   private:
    friend class DatagramSocket;
    // IP_PKTINFO or IPV6_PKTINFO, as sendmsg() takes it.
    alignas(size_t) std::array<char, 40> control{};
    size_t control_bytes = 0;
  };

  // The bytes are valid only during the call.
  using OnDatagram = UniqueFunction<void(std::string_view bytes, const Route& from)>;

  // An IPv6 wildcard takes IPv4 too. Errors are Unavailable and name the address:
  // "listen udp 127.0.0.1:53: permission denied". `sockets` is as in AcceptorOptions.
  static Result<std::unique_ptr<DatagramSocket>> bind(EventLoop& loop, const SocketAddress& address,
                                                      OnDatagram on_datagram,
                                                      ListeningSockets* sockets = nullptr);
  // Not inside its own callback.
  ~DatagramSocket();

  // Once, before close(). Until then, datagrams wait in the kernel.
  void start_reading();
  // Leaves further datagrams to the other processes that have this socket. send() still works.
  void stop_reading();
  // Frees the address; send() fails from now on. Not inside its own callback.
  void close();

  // False: dropped.
  bool send(std::string_view bytes, const Route& to);

  // As bound: with the port the kernel chose where it was 0.
  const SocketAddress& local_address() const;

 private:
  struct State;
  explicit DatagramSocket(std::unique_ptr<State> state);
  std::unique_ptr<State> state_;
};

}  // namespace gatehouse::loop
