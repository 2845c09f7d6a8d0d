// Subchannel: calls to one endpoint. It connects on demand, keeps connected from then on, waits
// longer after each failure, and opens further connections where the peer's stream limit would
// stall calls.
//
// Life of a call that cannot go out at once: it waits here, in order, until a connection takes it,
// its deadline passes, max_wait_ms pass, or (fail_fast) a connection attempt fails.
//
// Thread: its executor's. Destroying it ends its connections; calls still under way finish with
// Unavailable in a later turn and may be destroyed before or after. It must not be destroyed inside
// a callback of a call or of its listener: Executor::destroy_later() does.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "common/base/status.h"
#include "common/env/entropy.h"
#include "common/env/executor.h"
#include "common/httpio/client_connection.h"
#include "common/net/dialer.h"
#include "common/rpc/backoff.h"
#include "common/rpc/client.h"

namespace gatehouse::rpc {

enum class ChannelState : uint8_t {
  kIdle,        // not asked for anything yet
  kConnecting,  // the first attempt, or a new one after a loss, perhaps after a pause
  kReady,       // at least one connection takes calls
  // An attempt failed, and none has succeeded since: others follow after growing pauses, and until
  // one succeeds this stays.
  kTransientFailure,
};
std::string_view channel_state_name(
    ChannelState state);  // "idle", "connecting", "ready", "transient_failure"

struct SubchannelOptions {
  std::string authority;  // ":authority"; empty: the host and port of the address
  bool tls = false;  // ":scheme" is https, as it is for https:// addresses; the dialer does the TLS
  std::string user_agent = "grpc-c++-gatehouse/0.1";
  bool accept_gzip = false;  // asks servers that would to compress; taken in any case
  httpio::ClientConnectionOptions connection;
  BackoffOptions backoff;

  // A call that would have to wait for an endpoint in transient failure fails at once, as one does
  // that waits when an attempt fails (gRPC's default, "wait for ready" off).
  bool fail_fast = true;
  // How long a call may wait for a connection or a free stream, whatever its deadline: an endpoint
  // that swallows packets must not hold calls for ever.
  uint64_t max_wait_ms = 20'000;
  // Calls waiting at once. More fail with Unavailable: while an endpoint is away, callers that do
  // not slow down must not fill memory.
  size_t max_waiting_calls = 10'000;
  // Connections used side by side once the peer's stream limit is reached on those there are.
  size_t max_connections = 4;
  // The same for lasting calls, for which waiting frees no stream.
  size_t max_lasting_connections = 256;
  // A new connection carries only the calls of Subchannel::unverified() until admit() is called.
  // Other calls wait as they do for a connection. Requires a listener.
  bool verify_connections = false;
};

class Subchannel final : public CallTarget {
 public:
  class Listener {
   public:
    // From a later turn than what caused it; the newest state only, where several passed in
    // between. `why` is the last error in kTransientFailure, otherwise OK.
    virtual void on_subchannel_state(Subchannel& subchannel, ChannelState state,
                                     const Status& why) = 0;
    // With verify_connections: a new connection is ready, or a suspended one is again. Must not
    // start calls.
    virtual void on_unverified_connection() {}
    // A suspended connection has closed, or is draining. Must not start calls.
    virtual void on_suspension_ended() {}

   protected:
    ~Listener() = default;
  };

  // Executor, dialer, entropy and listener (may be null) must outlive it.
  Subchannel(env::Executor& executor, net::Dialer& dialer, env::Entropy& entropy,
             std::string address, SubchannelOptions options = {}, Listener* listener = nullptr);
  ~Subchannel() override;
  Subchannel(const Subchannel&) = delete;
  Subchannel& operator=(const Subchannel&) = delete;

  // Executed::kNo with Unavailable for every failure before a call's head was handed to a
  // connection. Once handed over, GOAWAY and REFUSED_STREAM still say kNo; a lost connection
  // kMaybe.
  std::unique_ptr<ClientCall> start(std::string_view path, const CallOptions& options,
                                    ClientHandler& handler) override;

  struct Traffic {
    // The calls may stay open indefinitely. They cannot starve others: they wait in a queue of their
    // own, and once there are several connections, one is closed to them.
    bool lasting = false;
    // They use the bypass if there is one.
    bool urgent = false;
  };
  CallTarget& target(Traffic traffic);

  // A bypass is a further connection for urgent calls only, so that their responses do not queue
  // behind downloads. It becomes an ordinary connection if another is lost.
  void open_bypass();
  // Its calls continue until they end.
  void close_bypass();
  // Whether it accepts calls.
  bool has_bypass() const;
  // Executor::now_ms() when another connection last received a full packet of a response.
  uint64_t bulk_received_ms() const;

  // With verify_connections: whether a connection awaits admit(). At most one does at a time.
  bool has_unverified() const;
  // Starts calls on that connection. They fail if there is none.
  CallTarget& unverified();
  // Opens that connection to all calls.
  void admit();
  // Closes that connection, which counts as an attempt that has failed with `why`.
  void refuse_unverified(const Status& why);
  // Ends the waiting calls with `why` and Executed::kNo.
  void fail_waiting(const Status& why);

  // Connects if it is idle, and skips what is left of a back-off delay.
  void connect_now();

  // Takes no new calls into its connections, lets those under way finish, then goes idle. A pending
  // connection attempt is canceled, which does not count as a failure.
  void drain();

  // Suspends the connections on which nothing has arrived since `since_ms`, dials a new one, and
  // returns how many there were. Their calls continue. While a suspended connection stays silent,
  // its own copy of `keep` is asked repeatedly whether to wait longer; if not, it is closed and its
  // calls end with `why`. If it speaks before it has been replaced, it takes calls again.
  using Keep = std::function<bool(uint64_t silent_ms, bool acknowledged)>;
  size_t suspend_silent(uint64_t since_ms, const Status& why, const Keep& keep);
  bool has_suspended() const;
  // The least httpio::ClientConnection::round_trip_ms() of its connections.
  uint64_t round_trip_ms() const;
  // See httpio::ClientConnection::uploading().
  bool uploading() const;
  // See HttpCall::Owner::congested().
  bool congested(uint64_t waited_ms) const;

  ChannelState state() const;
  // Whether a verified connection is ready. Unlike state(), this changes before a lost
  // connection's calls end.
  bool accepts_calls() const;
  const Status& last_error() const;  // of the last failed attempt or lost connection; OK before
  const std::string& address() const;
  size_t calls_in_flight() const;  // handed to a connection and not finished
  size_t calls_waiting() const;
  size_t connections() const;

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace gatehouse::rpc
