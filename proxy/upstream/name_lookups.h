// NameLookups: resolves the endpoints' host names for all loops of a route. A name is looked up at
// the start and whenever one of its addresses is dialed again.
//
// Thread: the executor's.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/env/executor.h"
#include "common/net/dialer.h"
#include "proxy/upstream/endpoint_list.h"

namespace gatehouse::upstream {

class NameLookups {
 public:
  // The pause after a success, unless a connection is waiting for the next lookup.
  static constexpr uint64_t kPauseMs = 1000;
  // The pause after a failure doubles from the first to the second.
  static constexpr uint64_t kFirstRetryMs = 250;
  static constexpr uint64_t kLongestRetryMs = 8000;
  // A name that has resolved before may only be missing while its members restart, and leases depend
  // on its return. For so many failures in a row, its pause is at most kPauseMs.
  static constexpr uint32_t kPromptRetries = 60;

  // Returns null if the address has no host name.
  using DialerFor = std::function<net::NameDialer*(const std::string& address)>;
  using OnResult = std::function<void(const std::string& name, Result<std::vector<std::string>>)>;

  // `list` outlives it. `on_result` must not call update().
  NameLookups(env::Executor& executor, const EndpointList& list, DialerFor dialer_for,
              OnResult on_result);

  // Starts the lookups that the list wants.
  void update();

 private:
  struct Lookup {
    explicit Lookup(NameLookups& owner) : pause(owner.executor_, [&owner] { owner.update(); }) {}

    std::unique_ptr<net::Dial> attempt;
    env::Timer pause;
    uint32_t failures = 0;  // in a row
  };

  static uint64_t pause_ms(uint32_t failures, bool known);

  env::Executor& executor_;
  const EndpointList& list_;
  const DialerFor dialer_for_;
  const OnResult on_result_;
  std::map<std::string, Lookup> lookups_;
};

}  // namespace gatehouse::upstream
