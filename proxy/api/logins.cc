#include "proxy/api/logins.h"

#include <algorithm>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "common/codec/sha256.h"
#include "etcd/client/methods.h"
#include "etcd/usage/forwarded.h"
#include "proxy/identity/voucher.h"
#include "proxy/upstream/call.h"

namespace gatehouse::proxy::api {
namespace {

// A digest, so that the time of a comparison reveals nothing about another client's password.
using LoginKey = codec::Sha256::Digest;

// Any other metadata might change the answer, if only at a load balancer in front of the members.
bool only_labels_call(std::string_view name) {
  return name == usage::kForwardedFor || name == "traceparent" || name == "tracestate";
}

LoginKey login_key(std::string_view request, const rpc::CallOptions& options) {
  codec::Sha256 hash;
  const auto add = [&hash](std::string_view part) {
    hash.update(std::to_string(part.size()) + ':');
    hash.update(part);
  };
  add(request);
  add(options.wait_for_ready ? "waits out an outage" : "");
  rpc::Metadata metadata = options.metadata;
  std::ranges::sort(metadata);  // grpc-go sends it in random order
  for (const auto& [name, value] : metadata) {
    if (only_labels_call(name)) continue;
    add(name);
    add(value);
  }
  return hash.finish();
}

class ClientLogin;

struct LoginPool {
  upstream::Upstream& upstream;
  const UpstreamLimits limits;
  std::multimap<LoginKey, ClientLogin*> unsent;
};

// A call to the members. The logins that it answers own it together.
struct SharedLogin {
  std::list<ClientLogin*> logins;
  std::unique_ptr<rpc::ClientCall> call;
};

class ClientLogin final : public rpc::ServerHandler,
                          private rpc::CallTarget,
                          private upstream::Call::Sender {
 public:
  ClientLogin(rpc::ServerCall& client, LoginPool& pool) : client_(client), pool_(pool) {}
  ~ClientLogin() override { leave(); }

  void on_message(std::string_view request) override {
    const Status size = rpc::check_send_size(request.size(), pool_.limits.max_send_bytes);
    if (!size.ok()) return client_.finish(size);
    rpc::CallOptions options = onward_options(client_, pool_.limits);
    // A client's certificate and previous token have no part in a login, and would prevent sharing.
    identity::Voucher::remove_tickets(options.metadata);
    std::erase_if(options.metadata, [](const auto& entry) { return entry.first == "token"; });
    join(std::make_shared<SharedLogin>());
    unsent_ = pool_.unsent.emplace(login_key(request, options), this);
    SharedLogin& shared = *shared_;
    shared.call = rpc::call_unary(
        *this, client::kAuthenticate.path, options, request,
        [&shared](const rpc::CallResult& result, std::string_view response) {
          // The last login to leave must not destroy the call, which may own both.
          const std::shared_ptr<SharedLogin> kept = shared.logins.front()->shared_;
          while (!shared.logins.empty()) shared.logins.front()->answer(result, response);
        },
        [&shared](const rpc::Metadata& initial) {
          if (initial.empty()) return;
          for (ClientLogin* login : shared.logins) login->client_.send_initial_metadata(initial);
        });
  }

  void on_half_close() override {}
  void on_cancel(const Status&) override { leave(); }

 private:
  // rpc::CallTarget
  std::unique_ptr<rpc::ClientCall> start(std::string_view path, const rpc::CallOptions& options,
                                         rpc::ClientHandler& handler) override {
    const upstream::CallKind kind{.repeat = upstream::Repeat::kUntilAnswered};
    Sender* const sender = this;
    return std::make_unique<upstream::Call>(pool_.upstream, path, kind, options, handler, sender);
  }

  // upstream::Call::Sender. The servers enforce the earlier deadlines.
  std::optional<uint64_t> before_first_attempt() override {
    const LoginKey key = (*unsent_)->first;
    stop_waiting();
    uint64_t deadline_ms = client_.deadline_ms().value_or(UINT64_MAX);
    for (auto [next, end] = pool_.unsent.equal_range(key); next != end;) {
      ClientLogin& other = *(next++)->second;
      other.leave();
      other.join(shared_);
      deadline_ms = std::max(deadline_ms, other.client_.deadline_ms().value_or(UINT64_MAX));
    }
    return deadline_ms == UINT64_MAX ? std::nullopt : std::optional(deadline_ms);
  }

  void join(std::shared_ptr<SharedLogin> shared) {
    shared_ = std::move(shared);
    place_ = shared_->logins.insert(shared_->logins.end(), this);
  }

  void stop_waiting() {
    if (unsent_) pool_.unsent.erase(*std::exchange(unsent_, std::nullopt));
  }

  // Cancels the call if no other login shares it.
  void leave() {
    stop_waiting();
    if (shared_) shared_->logins.erase(place_);
    shared_.reset();
  }

  void answer(const rpc::CallResult& result, std::string_view response) {
    leave();
    if (result.status.ok()) client_.send(response);
    const bool late = result.status.code() == StatusCode::kDeadlineExceeded;
    client_.finish(late ? too_late() : result.status, result.trailing);
  }

  rpc::ServerCall& client_;
  LoginPool& pool_;
  std::optional<std::multimap<LoginKey, ClientLogin*>::iterator> unsent_;
  std::shared_ptr<SharedLogin> shared_;  // its own until another login takes it along
  std::list<ClientLogin*>::iterator place_;
};

}  // namespace

void add_logins(rpc::Server& server, upstream::Upstream& upstream, UpstreamLimits limits) {
  auto pool = std::make_shared<LoginPool>(LoginPool{upstream, limits, {}});
  server.add({"etcdserverpb.Auth", "Authenticate", rpc::MethodKind::kUnary},
             [pool](rpc::ServerCall& call) { return std::make_unique<ClientLogin>(call, *pool); });
}

}  // namespace gatehouse::proxy::api
