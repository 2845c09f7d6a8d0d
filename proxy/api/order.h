// Order: serializable reads that never go back in time (--experimental-serializable-ordering).
//
// Members apply at their own pace, so a serializable read may show less than an earlier one of the
// same client, answered by another member, has shown. Here an answer that is older than what the
// client had been told when it asked is not sent: the same is asked again as a linearizable read,
// and fails as one where most members are away. What answers to writes have told counts, too.
//
// Range and transactions of ranges are put in order; streams and transactions without operations
// are not. A client is its connection; all that come by REST are one.
//
// One for all loops. Any thread.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "common/metrics/metrics.h"
#include "common/rpc/server.h"

namespace gatehouse::proxy::api {

class Order {
 public:
  explicit Order(metrics::Registry& registry);

  // `factory` with its answers in order; of a unary method of KV. The order outlives its calls.
  rpc::Server::HandlerFactory keep(rpc::Server::HandlerFactory factory);

 private:
  friend class InOrder;

  // Clients that share a place share what they were told: at worst one is asked again for nothing.
  static constexpr size_t kPlaces = 16384;

  std::atomic<int64_t>& told(std::string_view client);

  const metrics::Counter asked_again_;
  std::array<std::atomic<int64_t>, kPlaces> told_{};
};

}  // namespace gatehouse::proxy::api
