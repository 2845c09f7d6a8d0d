// ServerWorker: the connections of one executor, what they share, and their end.
//
// HttpServer keeps one on each worker loop; tests and simulation use it alone, on a SimExecutor and
// streams of net::MemoryNetwork.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "common/base/unique_function.h"
#include "common/debug/part.h"
#include "common/env/byte_stream.h"
#include "common/env/executor.h"
#include "common/http/exchange.h"
#include "common/httpio/server_connection.h"
#include "common/httpio/server_observer.h"
#include "common/tls/context.h"

namespace gatehouse::httpio {

class ServerWorker final : private env::TurnEndHook {
 public:
  // All referred to must outlive it; the observer may be null.
  ServerWorker(env::Executor& executor, std::unique_ptr<http::RequestHandler> handler,
               const ServerConnectionOptions& options, TrafficCounters& counters,
               ServerObserver* observer);
  // Cuts what is left. Not inside a callback of one of its connections.
  ~ServerWorker() override;
  ServerWorker(const ServerWorker&) = delete;
  ServerWorker& operator=(const ServerWorker&) = delete;

  // Serves a connection. With `tls` the client must speak TLS, but under `clear_too`; without it
  // must not. After drain() the connection is closed at once.
  void adopt(std::unique_ptr<env::ByteStream> stream,
             std::shared_ptr<const tls::Context> tls = nullptr, bool clear_too = false);

  // Lets all connections finish. `done` comes once, from a later turn, when none is left; it may
  // destroy the worker.
  void drain(UniqueFunction<void()> done);

  // The two steps of drain(); see HttpServer::retire().
  void retire(UniqueFunction<void()> done);
  void close_idle();

  // Ends all connections now.
  void close_all(const Status& why);

  size_t connections() const { return connections_.size(); }
  // An item for each.
  void tell(debug::Part& part) const;

 private:
  friend class ServerConnection;

  // For bulk in one turn: encryption is most of it, and all others wait for it.
  static constexpr uint64_t kBulkUs = 500;
  static constexpr int kMaxBulkWrites = 64;

  bool has_bulk_left() const { return bulk_timer_.armed(); }  // of an earlier turn
  // It has more to write than its share of the turn.
  void add_bulk(ServerConnection& connection);
  void write_bulk();
  void on_turn_end() override { write_bulk(); }

  // Temporary connections: server_memory.cc
  void keep_temporary_connections();
  // Makes a connection without requests temporary. False if it finds none.
  bool demote_idle_connection();
  // Frees up to `bytes` if they exceed their share. Never closes the newest.
  void evict_temporary_connections(size_t bytes);

  // The connection goes at the end of the turn.
  void remove(ServerConnection& connection);
  void note_end(const ServerConnection& connection);
  void tell_if_empty();

  env::Executor& executor_;
  const std::unique_ptr<http::RequestHandler> handler_;
  const ServerConnectionOptions options_;
  TrafficCounters& counters_;
  ServerObserver* const observer_;
  SlowClients slow_clients_{executor_, options_.stall_timeout, observer_};
  // What a turn's write is gathered in: connections write one after the other.
  std::string output_;
  std::vector<std::unique_ptr<ServerConnection>> connections_;
  // Those that began when memory was short, oldest first.
  std::list<ServerConnection*> temporary_;
  size_t next_to_demote_ = 0;           // in connections_
  std::deque<ServerConnection*> bulk_;  // the next to write first
  bool writing_bulk_ = false;
  env::Timer bulk_timer_;  // the rest, in the next turn
  bool draining_ = false;
  UniqueFunction<void()> drained_;
  env::Timer drained_timer_;
};

}  // namespace gatehouse::httpio
