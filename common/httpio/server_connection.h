// ServerConnection: drives one accepted connection: tells TLS, HTTP/2 and HTTP/1 apart, runs the
// handshake, makes the HTTP session, feeds it what comes and writes what it has, once per turn.
//
//   raw stream -> first bytes -> [TLS -> ALPN or first bytes ->] http::Session -> handlers
//
// An idle connection holds no buffer: input is fed from the stream's own, output goes through one
// buffer of the worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/client_memory.h"
#include "common/debug/part.h"
#include "common/env/background_pool.h"
#include "common/env/byte_stream.h"
#include "common/env/executor.h"
#include "common/env/lifetime.h"
#include "common/http/exchange.h"
#include "common/http/http1.h"
#include "common/http/http1_server.h"
#include "common/http/http2.h"
#include "common/httpio/admission.h"
#include "common/httpio/slow_clients.h"
#include "common/loop/socket.h"
#include "common/net/sniff.h"
#include "common/tls/context.h"

namespace gatehouse::httpio {

struct ServerConnectionOptions {
  Admission* admission = nullptr;  // null: everybody may; outlives the server
  CertificateCheck* certificate_check = nullptr;  // the same
  env::BackgroundPool* handshakes = nullptr;      // null: on the loop; HttpServer brings its own
  http::Http2ServerOptions http2;
  http::Http1Options http1;

  // From the first byte expected to the end of the handshake. Answers clients that connect and say
  // nothing, to a TLS port.
  uint64_t tls_handshake_timeout_ms = 10'000;
  // For the first request head of a connection (HTTP/2: its preface), and for each later HTTP/1
  // head from its first byte. Answers slowloris: heads that arrive byte by byte for ever. 0: off.
  uint64_t request_head_timeout_ms = 30'000;
  // Without a request under way. HTTP/2 gets a GOAWAY. 0: off, as in etcd.
  uint64_t idle_timeout_ms = 0;

  // HTTP/2: a PING after this long without a byte from the peer, and the end of the connection when
  // nothing answers it (etcd's --grpc-keepalive-interval and -timeout). 0: off.
  uint64_t keepalive_interval_ms = 2 * 3'600'000;
  uint64_t keepalive_timeout_ms = 20'000;

  // A closed connection lingers this long for the peer's end, so that bytes still under way do not
  // turn into a reset that eats our last response.
  uint64_t linger_ms = 2'000;
  // How long the last output of a finished connection may wait for a peer that does not read.
  uint64_t flush_timeout_ms = 30'000;
  // While the server drains, a connection with no request and no output left is closed after this
  // long, even if its client has not acknowledged the end. 0: off.
  uint64_t drain_idle_ms = 0;
  // If set, the connections are subject to SlowClients and to the maximum of client memory.
  StallTimeout stall_timeout;
  // If set, the connections and their requests are charged to the standing account
  // (standing_memory.h), and this answers the requests that do not fit.
  std::unique_ptr<http::StreamHandler> (*refuse)(http::ServerStream&, const Status&) = nullptr;
  // Whether a path, without its query, opens an endless stream that its client can resume. Those
  // are the first to be refused or canceled when memory is short.
  bool (*is_watch)(std::string_view path) = nullptr;
  // Closes HTTP/2 connections before the first frame.
  bool refuse_http2 = false;
};

class ServerWorker;

class ServerConnection final : private http::SessionHost,
                               private http::RequestHandler,
                               private env::ByteStream::Sink,
                               private env::TurnEndHook {
 public:
  // Bytes asked of the session in a turn. What there is beyond is bulk: it goes out after what all
  // connections have that is small, so many bytes of each connection by turns (ServerWorker).
  static constexpr size_t kWriteBytes = size_t{32} * 1024;
  static constexpr size_t kBulkWriteBytes = size_t{256} * 1024;
  // For what comes up while it is written.
  static constexpr int kMaxWritesPerTurn = 4;
  // Bytes the stream has not got rid of, above which the session keeps its output: what a client
  // that does not read costs beside the session's own bounds.
  static constexpr size_t kMaxUnsentBytes = size_t{32} * 1024;
  // The kernel would take megabytes, which count against the memory limit and hide a slow client's
  // progress from the member behind a proxy.
  static constexpr int kMaxKernelUnsentBytes = 128 * 1024;

  // With `tls` the client must speak TLS, but under `clear_too`; without it must not.
  ServerConnection(ServerWorker& worker, std::unique_ptr<env::ByteStream> stream,
                   std::shared_ptr<const tls::Context> tls, bool clear_too);
  ~ServerConnection();

  void start();
  // Asks the client to reconnect, without closing anything.
  void retire();
  // After retire(). Lets requests under way finish. A connection that has not made its first is
  // closed.
  void drain();
  // Ends it now; exchanges under way are aborted with `why`.
  void close(const Status& why);
  void tell(debug::Part& part) const;

 private:
  friend class ServerWorker;
  friend class SlowClients;

  enum class State : uint8_t {
    kTelling,      // waits for the first bytes
    kHandshaking,  // TLS
    kServing,      // session_ is there
    kClosing,      // our direction is finished; what still comes is dropped until the peer ends
    kClosed,       // waits for destruction
  };

  // http::SessionHost
  void wake() override;
  uint64_t now_ms() const override;
  // http::RequestHandler: counts, and passes on.
  std::unique_ptr<http::StreamHandler> on_request(http::ServerStream& stream) override;
  // env::ByteStream::Sink
  void on_bytes(std::string_view bytes) override;
  void on_end() override;
  void on_drained() override;
  void on_broken(const Status& why) override;
  // env::TurnEndHook
  void on_turn_end() override;

  void tell_protocol(std::string_view bytes);
  void tell_tls();
  void begin_handshake();
  void on_handshake(const Status& status, const tls::PeerCertificate* certificate);
  void begin_tls_session();
  void refuse(std::string_view response, std::string_view why);
  void begin_session(net::Protocol protocol);
  void feed(std::string_view bytes);
  void flush(size_t bytes);
  size_t bulk_write_bytes() const;
  bool has_backlog() const;
  void report_backlogs(uint64_t elapsed_ms, std::vector<http::Backlog>& out);
  void set_pause();
  void note_progress(uint64_t requests_before);
  void finish();
  void begin_closing();
  void fail_handshake(const Status& why);
  void destroy();

  // Memory: server_memory.cc. The sizes are the measured growth of resident memory, rounded up.
  static constexpr size_t kSocketBytes = 1536;
  static constexpr size_t kTlsBytes = size_t{48} * 1024;
  static constexpr size_t kHttp1Bytes = size_t{5} * 1024;
  static constexpr size_t kHttp2Bytes = size_t{19} * 1024;
  static constexpr size_t kRequestBytes = 2048;  // its HTTP/2 stream and watchers charge themselves
  // May make this connection temporary, and evict others.
  void add_fixed_memory(size_t bytes);
  void begin_temporary();
  void end_temporary();
  void update_memory();
  Status admit(const http::RequestHead& request);
  bool is_watch(std::string_view path) const;
  void evict();

  // Deadlines: one timer, armed for the earliest; a later deadline waits until it fires.
  static constexpr uint64_t kNever = UINT64_MAX;
  static uint64_t deadline_after(uint64_t start_ms, uint64_t limit_ms);  // limit 0: never
  uint64_t deadline_ms() const;
  uint64_t drain_deadline_ms() const;
  void set_timer();
  void on_timer();
  void check_keepalive(uint64_t now);
  void head_timed_out();

  ServerWorker& worker_;
  const ServerConnectionOptions& options_;
  std::unique_ptr<env::ByteStream> stream_;
  loop::Socket* const socket_;               // stream_, or below its TLS; null in memory
  std::shared_ptr<const tls::Context> tls_;  // until the handshake
  const bool clear_too_;
  std::string first_bytes_;                  // while kTelling
  std::unique_ptr<http::Session> session_;
  http::Http1Server* http1_ = nullptr;  // session_, where it is HTTP/1
  http::Http2Server* http2_ = nullptr;  // session_, where it is HTTP/2
  size_t slot_ = 0;                     // in the worker's list
  State state_ = State::kTelling;
  bool paused_ = false;
  bool flushing_ = false;  // inside flush()
  bool woken_in_flush_ = false;
  bool has_bulk_ = false;  // in the worker's queue
  bool peer_ended_ = false;
  bool retired_ = false;

  http::BacklogReporter* backlogs_ = nullptr;  // session_, if there is a stall timeout
  bool watched_ = false;                       // by SlowClients
  bool slow_ = false;     // took less than one bulk write between the last two reports
  bool resumed_ = false;  // has read on after it was blocked
  uint64_t written_bytes_ = 0;
  uint64_t delivered_bytes_ = 0;  // at the last report
  uint64_t blocked_ms_ = 0;       // for how long the stream has not got rid of any output
  client_memory::Hold unsent_;

  client_memory::StandingHold memory_;
  size_t fixed_bytes_ = 0;  // the part of memory_ that is not for requests
  size_t requests_ = 0;     // admitted and open; may lag behind their ends
  bool refused_ = false;    // a request of the current input
  std::optional<std::list<ServerConnection*>::iterator> temporary_;  // in the worker's list

  uint64_t state_deadline_ms_;  // of every state but kServing
  uint64_t head_since_ms_ = 0;  // kServing, HTTP/1: a request head is under way; else 0
  uint64_t idle_since_ms_ = 0;  // kServing: no request since; else 0
  uint64_t ping_sent_ms_ = 0;   // a keepalive PING waits for its answer; else 0
  uint64_t drained_ms_ = kNever;  // when drain() was called
  uint64_t timer_due_ms_ = kNever;
  env::Timer timer_;
  env::Lifetime lifetime_;
};

}  // namespace gatehouse::httpio
