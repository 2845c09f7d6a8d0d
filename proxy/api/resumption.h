// Resumption: when a client's long stream goes on at another member after the one it was on has
// died, stopped or does not answer, and when the client has to hear of it.
//
//   on_opened() ──> on_heard() ... ──> on_end(): true ──> open() ──> on_opened() ...
//                                       false, or nothing is heard for too long: the client is told
//
// Thread: the executor's.
#pragma once

#include <cstdint>
#include <optional>

#include "common/base/unique_function.h"
#include "common/env/executor.h"
#include "common/rpc/client.h"
#include "common/rpc/server.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::proxy::api {

// Ends a client's stream whose credentials a member refuses when the proxy resumes it. Clients
// treat Unavailable as a lost connection: they log in again and get the member's own verdict.
inline Status must_reopen() {
  return unavailable(
      "gatehouse-proxy: the stream cannot be resumed with its credentials; authenticate and open "
      "it again");
}

// Whether this client's stream stays open for now, although no member serves it.
inline bool outlasts_outage(const rpc::ServerCall& client, upstream::Upstream& upstream) {
  return !client.in_process() && upstream.keeps_streams();
}

// Whether it stays open although members have answered it with "no leader".
inline bool outlasts_election(const rpc::ServerCall& client, upstream::Upstream& upstream) {
  return !client.in_process() && upstream.awaits_election();
}

class Resumption {
 public:
  static constexpr uint64_t kPatienceMs = 10'000;
  static constexpr uint64_t kLeaderlessMs = 3'000;  // of who wants a leader
  // At least, from one stream's beginning to the next one's.
  static constexpr uint64_t kPauseMs = 100;

  // `open` is to start another stream; `fail` to tell the client this end, no member having
  // answered for so long. Neither comes after cancel() or within on_end().
  Resumption(const rpc::ServerCall& client, upstream::Upstream& upstream,
             UniqueFunction<void()> open, UniqueFunction<void(const rpc::CallResult& result)> fail);

  void on_opened();
  void on_heard() {
    if (end_) forget_end();
  }
  // False: the client is to be told of this end.
  bool on_end(const rpc::CallResult& result);
  void cancel();

 private:
  void forget_end();
  void on_patience_over();

  const rpc::ServerCall& client_;
  upstream::Upstream& upstream_;
  const bool wants_leader_;
  UniqueFunction<void(const rpc::CallResult& result)> fail_;
  env::Timer open_timer_;
  env::Timer patience_timer_;
  std::optional<rpc::CallResult> end_;  // of the last stream, until another one is heard
  uint64_t opened_ms_ = 0;
};

}  // namespace gatehouse::proxy::api
