#include "member/api/callers.h"

#include <utility>

#include "common/base/check.h"
#include "etcd/access/credentials.h"
#include "etcd/errors.h"
#include "etcd/rpcs.h"
#include "etcd/usage/forwarded.h"

namespace gatehouse::api {
namespace {

// No socket has such an address.
constexpr std::string_view kInternalAddress = "(internal)";

}  // namespace

env::PeerInfo internal_peer() { return {.address = std::string(kInternalAddress)}; }

Access access_of(const rpc::Method& method) {
  const etcd::Rpc* const rpc = etcd::find_rpc(method.path());
  CHECK_MSG(rpc != nullptr, "every method needs a row in etcd/rpcs.cc");
  switch (rpc->permission) {
    case etcd::Permission::kRoot:
      break;
    case etcd::Permission::kRootOnApply:
    case etcd::Permission::kSelfOrRoot:
      return Access::kLater;
    case etcd::Permission::kUser:
      return Access::kUser;
    case etcd::Permission::kRootAfterValidation:
    case etcd::Permission::kKeys:
    case etcd::Permission::kPublic:
      return Access::kOpen;
  }
  return Access::kAdmin;
}

std::optional<std::string_view> token_of(const rpc::ServerCall& call) {
  const etcd::Credentials credentials = etcd::credentials_of(call.metadata(), call.peer());
  if (credentials.kind != etcd::Credentials::Kind::kToken) return std::nullopt;
  return credentials.value;
}

Result<Identity> Callers::identify(const rpc::ServerCall& call) const {
  return users_.enabled() ? identify(call.metadata(), call.peer()) : Identity();
}

Result<Identity> Callers::identify(const rpc::Metadata& metadata, const env::PeerInfo& peer) const {
  if (!users_.enabled()) return Identity();
  // Before the token is looked at: what changes meanwhile makes the caller's revision an old one.
  const uint64_t revision = users_.revision();
  using Kind = etcd::Credentials::Kind;
  const etcd::Credentials credentials = etcd::credentials_of(metadata, peer);
  if (credentials.kind == Kind::kPassword) return etcd::errors::kInvalidToken.status();
  if (credentials.kind == Kind::kToken) {
    if (options_.web_tokens != nullptr) {
      std::optional<auth::WebTokens::Login> login = options_.web_tokens->find(credentials.value);
      if (!login) return etcd::errors::kInvalidToken.status();
      return Identity{true, std::move(login->user), login->revision};
    }
    std::optional<std::string> user;
    if (options_.simple_tokens) user = users_.tokens().find(credentials.value);
    if (!user) return etcd::errors::kInvalidToken.status();
    return Identity{true, *std::move(user), revision};
  }
  if (credentials.kind == Kind::kCertificate && options_.certificates &&
      !rpc::find(metadata, "grpcgateway-accept")) {
    // A proxy's certificate has no name, and does not vouch for the clients behind it.
    if (credentials.value.empty() && rpc::find(metadata, usage::kForwardedFor)) return Identity();
    return Identity{true, std::string(credentials.value), revision};
  }
  if (peer.address == kInternalAddress) {
    return Identity{true, std::string(auth::kRoot), revision};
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
