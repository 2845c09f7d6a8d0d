// ByteStream: an ordered, reliable stream of bytes to one peer: TCP, a Unix socket, TLS over
// either, or memory with loss and delay (net::MemoryNetwork) in tests and simulation.
//
// Thread: a stream belongs to one Executor; all calls and callbacks happen on it.
// Destruction closes at once, dropping what is unsent, and no callback comes after. A stream must
// not be destroyed inside one of its own callbacks: give it to Executor::destroy_later().
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "common/base/status.h"

namespace gatehouse::env {

struct PeerInfo {
  // "127.0.0.1:51234", "[::1]:51234" or "unix:/path". The unnamed peer of a Unix socket is "unix:#"
  // and a number that is unique in this process.
  std::string address;
  bool tls = false;
  std::string alpn;                     // "h2", "http/1.1" or "" when none was agreed on
  bool certificate_verified = false;    // the peer proved a certificate that our CA file accepts
  std::string certificate_common_name;  // of that certificate
  std::string process;                  // "PID:UID" of the peer of a Unix socket

  // The address without port and brackets; "" for Unix sockets, where no two peers can be told apart.
  std::string_view ip() const;
};

class ByteStream {
 public:
  class Sink {
   public:
    // The bytes are valid only during the call.
    virtual void on_bytes(std::string_view bytes) = 0;
    // The peer finished its direction in order (FIN, or TLS close_notify); ours is still open.
    virtual void on_end() = 0;
    // All that was unsent has gone to the peer's side; called only after unsent() was above 0.
    virtual void on_drained() = 0;
    // The stream broke. The last callback.
    virtual void on_broken(const Status& why) = 0;

   protected:
    ~Sink() = default;
  };

  virtual ~ByteStream() = default;

  // Starts reading. Callbacks come from later turns, never from inside a call to this stream.
  // Called again it hands the stream over to another sink: how TLS takes over what was read to tell
  // it.
  virtual void start(Sink& sink) = 0;

  // Queues the bytes (copied where they cannot go out at once). A failure is told through
  // on_broken. The caller bounds what it queues by looking at unsent().
  virtual void write(std::string_view bytes) = 0;
  virtual size_t unsent() const = 0;
  // A backlog of output is on its way, and the peer's host acknowledges it. False if unknown.
  virtual bool delivering() const { return false; }
  // The peer's host has acknowledged all that was sent, even if its process does not read. False if
  // unknown.
  virtual bool acknowledged() const { return false; }

  // Back-pressure towards the peer. Reading starts unpaused. A few bytes already read may still
  // arrive after a pause.
  virtual void pause_reading() = 0;
  virtual void resume_reading() = 0;

  // Ends our direction after all that is unsent (FIN, close_notify). Reading goes on. No write may
  // follow.
  virtual void finish_writing() = 0;
  // Until finish_writing() has passed the last byte on, closing the stream resets the connection,
  // even if the process is killed. Output that has not reached the peer's host then never does.
  virtual void reset_unless_finished() {}

  // Known from the start; for TLS, complete once the first on_bytes came.
  virtual const PeerInfo& peer() const = 0;
};

}  // namespace gatehouse::env
