// TlsDialers: dialers for checks that use TLS. Checks with the same files share one context,
// because the system's roots take half a megabyte. Files are read at the first dial and whenever
// they change; until they have been read once, dials fail with the reason.
//
// Thread: the loop's.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <tuple>
#include <utility>

#include "common/log/log.h"
#include "common/loop/event_loop.h"
#include "common/net/dialer.h"
#include "common/tls/reloading_context.h"
#include "proxy/host/declarations/check_options.h"

namespace gatehouse::agent {

class TlsDialers {
 public:
  TlsDialers(loop::EventLoop& loop, uint64_t timeout_ms, log::Logger logger)
      : loop_(loop), timeout_ms_(timeout_ms), logger_(std::move(logger)) {}

  // `kind` selects the protocol offered by ALPN.
  std::unique_ptr<net::Dialer> make(const CheckTls& options, CheckOptions::Kind kind);

 private:
  using Key = std::tuple<std::string, std::string, std::string, bool, CheckOptions::Kind>;

  loop::EventLoop& loop_;
  const uint64_t timeout_ms_;
  const log::Logger logger_;
  std::map<Key, std::shared_ptr<tls::ReloadingContext>> contexts_;
};

}  // namespace gatehouse::agent
