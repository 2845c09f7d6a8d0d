// Cluster: the host's only way to the members. The proxy's wiring implements it (proxy/host_cluster.h).
//
// Its calls are made as the proxy's user. They may be sent to more than one member, so each must be
// safe to repeat.
//
// Thread: the executor's.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/env/entropy.h"
#include "common/env/executor.h"
#include "common/log/log.h"
#include "common/rpc/client.h"

namespace gatehouse::sources {

class Cluster : public rpc::CallTarget {
 public:
  static constexpr uint64_t kAnyConnection = UINT64_MAX;

  virtual env::Executor& executor() = 0;
  virtual env::Entropy& entropy() = 0;
  virtual const log::Logger& logger() const = 0;

  // Connections are numbered. A new one may lead to another history, as after a restore.
  virtual uint64_t last_connection() const = 0;
  // Targets for unary calls and for watches that use only the connections up to this number. A call
  // may outlive its target.
  virtual std::unique_ptr<rpc::CallTarget> calls_up_to(uint64_t connection) = 0;
  virtual std::unique_ptr<rpc::CallTarget> watches_up_to(uint64_t connection) = 0;
  // A member has canceled a watch. If the token was the reason, the next call logs in again.
  virtual void on_watch_canceled(std::string_view reason) = 0;
  // Counts it in the metric that mirrors use.
  virtual void on_lost_event() = 0;

  // As configured.
  virtual std::vector<std::string> endpoints() const = 0;
  // As of the member's last health check, if it has had one.
  virtual std::optional<int64_t> revision_of(uint64_t member_id) const = 0;
};

}  // namespace gatehouse::sources
