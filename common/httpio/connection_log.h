// ConnectionLog: what a program's connections from clients, or from peers, tell its log.
//
// Header only: who includes it links common_log, which this room does not.
#pragma once

#include <string>
#include <utility>

#include "common/httpio/server_observer.h"
#include "common/log/log.h"
#include "common/tls/reload_log.h"

namespace gatehouse::httpio {

// Thread-safe, as a logger is: one for all loops.
class ConnectionLog final : public ServerObserver {
 public:
  // `endpoint` is whose they are: "client" or "peer".
  explicit ConnectionLog(log::Logger logger, const std::string& endpoint = "client")
      : logger_(std::move(logger)),
        rejected_("rejected connection on " + endpoint + " endpoint"),
        failed_(endpoint + " connection failed") {}

  void on_handshake_failed(const env::PeerInfo& peer, const Status& why) override {
    LOG_WARN_LIMITED(logger_, rejected_, {"remote-addr", peer.address}, {"error", why.message()});
  }
  void on_connection_failed(const env::PeerInfo& peer, const Status& why) override {
    LOG_DEBUG(logger_, failed_, {"remote-addr", peer.address}, {"error", why.message()});
  }
  void on_request_canceled(const env::PeerInfo& peer, std::string_view path,
                           const Status& why) override {
    LOG_WARN_LIMITED(logger_, "canceled a request that was waiting for its client",
                     {"remote-addr", peer.address}, {"path", path}, {"error", why.message()});
  }
  void on_no_memory(const env::PeerInfo& peer, const Status& why) override {
    LOG_WARN_LIMITED(logger_, "refused a client for lack of memory", {"remote-addr", peer.address},
                     {"error", why.message()});
  }
  void on_accept_paused(const Status& why) override {
    LOG_WARN_LIMITED(logger_, "not accepting connections for a moment", {"error", why.message()});
  }
  void on_tls_reloaded(const Status& result) override {
    tls::log_reload(logger_, "listening", result);
  }

 private:
  const log::Logger logger_;
  const std::string rejected_, failed_;
};

}  // namespace gatehouse::httpio
