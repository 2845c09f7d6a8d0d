#include "member/api/callers.h"

#include <utility>

#include "etcd/errors.h"

namespace gatehouse::api {

std::optional<std::string_view> token_of(const rpc::ServerCall& call) {
  std::optional<std::string_view> token = rpc::find(call.metadata(), "token");
  if (!token) token = rpc::find(call.metadata(), "authorization");
  constexpr std::string_view kScheme = "Bearer ";
  if (token && token->starts_with(kScheme)) token->remove_prefix(kScheme.size());
  return token;
}

Result<Identity> Callers::identify(const rpc::ServerCall& call) const {
  if (!users_.enabled()) return Identity();
  // Before the token is looked at: what changes meanwhile makes the caller's revision an old one.
  const uint64_t revision = users_.revision();
  if (const std::optional<std::string_view> token = token_of(call)) {
    if (options_.web_tokens != nullptr) {
      std::optional<auth::WebTokens::Login> login = options_.web_tokens->find(*token);
      if (!login) return etcd::errors::kInvalidToken.status();
      return Identity{true, std::move(login->user), login->revision};
    }
    std::optional<std::string> user;
    if (options_.simple_tokens) user = users_.tokens().find(*token);
    if (!user) return etcd::errors::kInvalidToken.status();
    return Identity{true, *std::move(user), revision};
  }
  const env::PeerInfo& peer = call.peer();
  if (options_.certificates && peer.certificate_verified &&
      !rpc::find(call.metadata(), "grpcgateway-accept")) {
    return Identity{true, peer.certificate_common_name, revision};
  }
  return Identity();
}

Status Callers::check(const Identity& who, Access access) const {
  if (access == Access::kOpen || !users_.enabled()) return Status();
  if (outdated(who)) return etcd::errors::kOldAuthRevision.status();
  if (access == Access::kLater) return Status();
  if (access == Access::kAdmin) return users_.check_admin(who.caller());
  return who.known ? Status() : etcd::errors::kUserEmpty.status();
}

bool Callers::outdated(const Identity& who) const {
  if (options_.web_tokens == nullptr || who.name.empty()) return false;
  if (who.revision >= users_.revision()) return false;
  return users_.check_admin(who.caller()).ok() || !users_.roles_of(who.name).ok();
}

Status Callers::check(const rpc::ServerCall& call, Access access) const {
  if (access == Access::kOpen || !users_.enabled()) return Status();
  const Result<Identity> who = identify(call);
  if (who.ok()) return check(*who, access);
  return access == Access::kLater ? Status() : who.status();
}

bool Callers::may_be_known_later(const rpc::ServerCall& call, uint64_t applied) const {
  if (!users_.enabled() || !options_.simple_tokens) return false;
  const std::optional<std::string_view> token = token_of(call);
  if (!token) return false;
  const std::optional<uint64_t> index = auth::token_index(*token);
  return index && *index >= applied && !users_.tokens().find(*token);
}

}  // namespace gatehouse::api
