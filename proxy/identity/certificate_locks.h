// CertificateLocks: runs Lock and Campaign in the proxy for users who have only a certificate.
//
// A member uses the token of a forwarded call for every step, so once that token is outdated it can
// neither grant the lock nor delete the key of a waiter that has left. Repeating the call does not
// help with etcd 3.7, where one waiter's outdated token makes new waiters fail too. The proxy
// therefore takes the steps itself (etcd/concurrency), and each of them gets a current token.
//
// Thread: the upstream's loop.
#pragma once

#include <memory>
#include <string_view>
#include <unordered_set>

#include "common/rpc/client.h"
#include "common/rpc/server.h"
#include "proxy/api/passthrough.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::concurrency {
struct Service;
}  // namespace gatehouse::concurrency

namespace gatehouse::identity {

class CertificateLocks final : private rpc::CallTarget {
 public:
  // Takes these users' calls from the handlers that `server` has now. It outlives the calls, and
  // `upstream` outlives it. `observer` may be null.
  CertificateLocks(rpc::Server& server, upstream::Upstream& upstream,
                   proxy::api::UpstreamLimits limits, proxy::api::Observer observer);
  ~CertificateLocks() override;

  // Makes all waiters leave their queues, without finishing their calls. Returns whether the
  // members have responded to that; a stopping proxy calls it until they have.
  bool leave_queues();

 private:
  class Waiter;

  // Sends one step to the members.
  std::unique_ptr<rpc::ClientCall> start(std::string_view path, const rpc::CallOptions& options,
                                         rpc::ClientHandler& handler) override;

  upstream::Upstream& upstream_;
  const proxy::api::UpstreamLimits limits_;
  const std::unique_ptr<concurrency::Service> service_;
  std::unordered_set<Waiter*> waiters_;
};

}  // namespace gatehouse::identity
