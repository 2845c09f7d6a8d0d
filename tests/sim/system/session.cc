#include "tests/sim/system/session.h"

#include "proto/rpc.pb.h"

namespace gatehouse::system_sim {

std::string prefix_end(std::string prefix) {
  ++prefix.back();
  return prefix;
}

Session::Session(World& world, HostId server, std::string user)
    : world_(world),
      server_(server),
      user_(std::move(user)),
      dialer_(world.client_loop, {}),
      channel_(world.client_loop, dialer_, world.kernel.entropy(), url_of(server, kClientPort),
               {.backoff = {.first_ms = 100, .max_ms = 200}}) {}

std::string Session::describe() const {
  return (user_.empty() ? "anonymous" : user_) + " at host " + std::to_string(server_);
}

bool Session::may_read(std::string_view prefix) const {
  return user_ == "root" || (user_ == "guest" && prefix.find(kAccess[0]) != std::string_view::npos);
}

rpc::CallOptions Session::options() const {
  rpc::CallOptions with;
  if (!token_.empty() && token_epoch_ == world_.ledger.epoch()) {
    with.metadata.emplace_back("token", token_);
  }
  return with;
}

void Session::on_error(std::string_view message) {
  constexpr uint64_t kLoginIntervalMs = 200;
  constexpr uint64_t kLoginTimeoutMs = 1000;
  world_.kernel.note(message, server_);
  const bool denied = message.ends_with("permission denied");
  const bool no_token = message.ends_with("user name is empty");
  world_.counts.denials += denied || no_token;
  const bool needs_login =
      no_token || message.ends_with("invalid auth token") || (denied && options().metadata.empty());
  if (!needs_login || user_.empty() || world_.kernel.now_ms() < next_login_ms_) return;
  next_login_ms_ = world_.kernel.now_ms() + kLoginIntervalMs;

  etcdserverpb::AuthenticateRequest request;
  request.set_name(user_);
  request.set_password(kPassword);
  call<etcdserverpb::AuthenticateResponse>(
      "/etcdserverpb.Auth/Authenticate", request, kLoginTimeoutMs,
      [this, epoch = world_.ledger.epoch()](const Status& status, const auto& response) {
        if (!status.ok()) return;
        token_ = response.token();
        token_epoch_ = epoch;
      });
}

}  // namespace gatehouse::system_sim
