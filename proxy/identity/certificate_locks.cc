#include "proxy/identity/certificate_locks.h"

#include <utility>

#include "etcd/client/methods.h"
#include "etcd/concurrency/election.h"
#include "etcd/concurrency/lock.h"
#include "etcd/errors.h"
#include "etcd/usage/forwarded.h"

namespace gatehouse::identity {

// Keeps a call's handler listed in waiters_.
class CertificateLocks::Waiter final : public rpc::ServerHandler {
 public:
  Waiter(CertificateLocks& owner, std::unique_ptr<rpc::ServerHandler> handler)
      : owner_(owner), handler_(std::move(handler)) {
    owner_.waiters_.insert(this);
  }
  ~Waiter() override { owner_.waiters_.erase(this); }

  void on_message(std::string_view message) override { handler_->on_message(message); }
  void on_half_close() override { handler_->on_half_close(); }
  void on_cancel(const Status& why) override { handler_->on_cancel(why); }

 private:
  CertificateLocks& owner_;
  const std::unique_ptr<rpc::ServerHandler> handler_;
};

CertificateLocks::CertificateLocks(rpc::Server& server, upstream::Upstream& upstream,
                                   proxy::api::UpstreamLimits limits, proxy::api::Observer observer)
    : upstream_(upstream),
      limits_(limits),
      service_(std::make_unique<concurrency::Service>(
          concurrency::Service{.target = *this,
                               .mixed_cluster = [] { return true; },  // any member may be etcd
                               .max_request_bytes = limits.max_send_bytes,
                               .on_response = std::move(observer)})) {
  using Factory = rpc::Server::HandlerFactory;
  server.wrap([this](const rpc::Method& method, Factory forward) -> Factory {
    const bool lock = method.path() == "/v3lockpb.Lock/Lock";
    if (!lock && method.path() != "/v3electionpb.Election/Campaign") return forward;
    return [this, lock, forward = std::move(forward)](
               rpc::ServerCall& call) -> std::unique_ptr<rpc::ServerHandler> {
      if (!upstream_.signs(call.metadata())) return forward(call);
      const auto make_handler = lock ? concurrency::start_lock : concurrency::start_campaign;
      return std::make_unique<Waiter>(*this, make_handler(call, *service_));
    };
  });
}

CertificateLocks::~CertificateLocks() = default;

bool CertificateLocks::leave_queues() {
  for (Waiter* const waiter : waiters_) waiter->on_cancel(etcd::errors::kStopped.status());
  return service_->farewells.empty();
}

std::unique_ptr<rpc::ClientCall> CertificateLocks::start(std::string_view path,
                                                         const rpc::CallOptions& options,
                                                         rpc::ClientHandler& handler) {
  const bool reads = path == client::kRange.path || path == client::kWatch.path;
  // Every step counts as a stream, as a forwarded Lock does. Otherwise --max-requests-per-member
  // could refuse the step that takes the turn or leaves the queue.
  return upstream_.start(
      path,
      {.stream = true,
       .repeat = reads ? upstream::Repeat::kUntilAnswered : upstream::Repeat::kNever,
       .part_of_lock = path == client::kWatch.path},
      {.metadata = usage::forwarded_metadata(options.metadata, options.peer->address),
       .max_receive_bytes = limits_.max_receive_bytes,
       .wait_for_ready = options.wait_for_ready},
      handler);
}

}  // namespace gatehouse::identity
