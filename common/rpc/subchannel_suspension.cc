// Connections on which the peer has fallen silent. See Subchannel::suspend_silent().
#include <memory>
#include <optional>
#include <utility>

#include "common/rpc/subchannel_impl.h"

namespace gatehouse::rpc {

using httpio::ClientConnection;

namespace {

constexpr uint64_t kSilenceCheckMs = 50;
// gRPC servers close a connection that is pinged too often; etcd's limit is 5 s.
constexpr uint64_t kMinPingIntervalMs = 10'000;

}  // namespace

size_t Subchannel::Impl::suspend_silent(uint64_t since_ms, const Status& why, const Keep& keep) {
  size_t suspended = 0;
  for (Connection& connection : connections_) {
    const ClientConnection& link = *connection.link;
    const bool open = link.state() == ClientConnection::State::kReady ||
                      link.state() == ClientConnection::State::kDraining;
    if (!open || link.heard_ms() >= since_ms || connection.suspended()) continue;
    ++suspended;
    connection.given_up = true;
    connection.silence =
        std::make_unique<env::Timer>(executor_, [this, &link, since_ms, why, own = keep]() mutable {
          check_suspended(*find(link), since_ms, why, own);
        });
    connection.silence->arm(0);
  }
  if (suspended == 0) return 0;
  for (Connection& each : connections_) each.bypass = false;
  last_error_ = why;
  retry();
  return suspended;
}

void Subchannel::Impl::check_suspended(Connection& connection, uint64_t since_ms, const Status& why,
                                       Keep& keep) {
  ClientConnection& link = *connection.link;
  connection.silence->arm(kSilenceCheckMs);
  if (link.heard_ms() < since_ms) {
    // Its calls may have nothing to receive for a long time.
    const std::optional<uint64_t> last_ms = connection.pinged_ms;
    if (!last_ms || (*last_ms < since_ms && now_ms() >= *last_ms + kMinPingIntervalMs)) {
      connection.pinged_ms = now_ms();
      link.ping();
    }
    if (!connection.verified || !keep(now_ms() - since_ms, link.acknowledged())) link.close(why);
    return;
  }
  const bool replaced =
      accepts_calls() || !connection.verified || link.state() != ClientConnection::State::kReady;
  if (!replaced && has_unverified()) return;  // that one may yet be refused
  connection.silence->cancel();
  executor_.destroy_later(std::move(connection.silence));
  if (replaced) {
    link.drain();
    if (listener_ != nullptr) listener_->on_suspension_ended();
    return;
  }
  for (Connection& each : connections_) {
    if (each.was_ready || std::exchange(each.given_up, true)) continue;
    each.link->drain();  // cancels the attempt
  }
  connection.given_up = false;
  failing_ = false;
  last_error_ = Status();
  update_state();
  if (options_.verify_connections) listener_->on_unverified_connection();
  open_waiting();
}

}  // namespace gatehouse::rpc
