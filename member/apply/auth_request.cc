#include "member/apply/auth_request.h"

#include <span>
#include <string>
#include <utility>
#include <vector>

#include "common/codec/base64.h"
#include "common/codec/proto_fields.h"
#include "common/env/entropy.h"
#include "etcd/errors.h"
#include "member/apply/decode.h"
#include "member/auth/password.h"
#include "proto/raft_internal.pb.h"
#include "proto/rpc.pb.h"

namespace gatehouse::apply {

namespace {

// Of passwords that etcd 3.4 and before left in the log: each member hashes for itself there.
constexpr uint32_t kCostOfOldEntries = 10;

// The hash that a row gets. Members put it into the request before it is proposed.
Result<std::string> chosen_hash(const std::string& password, const std::string& hashed) {
  if (!password.empty() && hashed.empty()) {
    env::SystemEntropy entropy;
    std::string salt(16, '\0');
    entropy.fill(std::as_writable_bytes(std::span(salt)));
    return auth::hash_password(password, kCostOfOldEntries, salt);
  }
  return codec::base64_decode(hashed);
}

Outcome names(const std::vector<std::string>& list) {
  Outcome outcome;
  for (const std::string& name : list) codec::append_bytes_field(outcome.fields, 2, name);
  return outcome;
}

class AuthRequest {
 public:
  AuthRequest(auth::Store& users, backend::Writer& writer, const Request& request)
      : users_(users), writer_(writer), request_(request) {}

  Outcome apply() {
    switch (request_.kind) {
      case Kind::kAuthEnable:
        return users_.enable(writer_);
      case Kind::kAuthDisable:
        return users_.disable(writer_);
      case Kind::kAuthStatus:
        return status();
      case Kind::kAuthenticate:
        return with(&AuthRequest::authenticate);
      case Kind::kAuthUserAdd:
        return with(&AuthRequest::add_user);
      case Kind::kAuthUserDelete:
        return with(&AuthRequest::delete_user);
      case Kind::kAuthUserGet:
        return with(&AuthRequest::get_user);
      case Kind::kAuthUserChangePassword:
        return with(&AuthRequest::change_password);
      case Kind::kAuthUserGrantRole:
        return with(&AuthRequest::grant_role);
      case Kind::kAuthUserRevokeRole:
        return with(&AuthRequest::revoke_role);
      case Kind::kAuthUserList:
        return names(users_.users());
      case Kind::kAuthRoleList:
        return names(users_.roles());
      case Kind::kAuthRoleAdd:
        return with(&AuthRequest::add_role);
      case Kind::kAuthRoleDelete:
        return with(&AuthRequest::delete_role);
      case Kind::kAuthRoleGet:
        return with(&AuthRequest::get_role);
      case Kind::kAuthRoleGrantPermission:
        return with(&AuthRequest::grant_permission);
      case Kind::kAuthRoleRevokePermission:
        return with(&AuthRequest::revoke_permission);
      default:
        return etcd::errors::kUnknownMethod.with_code(StatusCode::kUnimplemented);
    }
  }

 private:
  template <typename Message>
  Outcome with(Outcome (AuthRequest::*then)(const Message&)) {
    Message message;
    if (!decode(request_, message)) return etcd::errors::kUndecodableEntry.status();
    return (this->*then)(message);
  }

  Outcome status() {
    Outcome outcome;
    codec::append_bool_field(outcome.fields, 2, users_.enabled());
    codec::append_uint64_field(outcome.fields, 3, users_.revision());
    return outcome;
  }

  // The password was compared by whoever proposed it. All members make the same token of it.
  Outcome authenticate(const etcdserverpb::InternalAuthenticateRequest& message) {
    const Result<auth::Store::Login> login = users_.login(message.name());
    if (!login.ok()) return login.status();
    if (!login->exists) return etcd::errors::kLoginFailed.status();
    Outcome outcome;
    if (message.simple_token().empty()) return outcome;  // tokens are signed, not kept
    std::string token = message.simple_token() + "." + std::to_string(request_.index - 1);
    codec::append_bytes_field(outcome.fields, 2, token);
    users_.tokens().add(std::move(token), message.name());
    return outcome;
  }

  Outcome add_user(const etcdserverpb::AuthUserAddRequest& message) {
    // What is wrong with the name comes first.
    Result<std::string> hash = std::string();
    const bool no_password = message.options().no_password();
    if (!no_password) hash = chosen_hash(message.password(), message.hashedpassword());
    if (hash.ok()) return users_.add_user(writer_, message.name(), *std::move(hash), no_password);
    if (message.name().empty()) return etcd::errors::kUserEmpty.status();
    return users_.roles_of(message.name()).ok() ? etcd::errors::kUserExists.status()
                                                : etcd::errors::kNoPasswordUser.status();
  }

  Outcome change_password(const etcdserverpb::AuthUserChangePasswordRequest& message) {
    Result<std::string> hash = std::string();
    if (users_.takes_password(message.name())) {
      hash = chosen_hash(message.password(), message.hashedpassword());
      if (!hash.ok()) return etcd::errors::kNoPasswordUser.status();
    }
    return users_.change_password(writer_, message.name(), *std::move(hash));
  }

  Outcome delete_user(const etcdserverpb::AuthUserDeleteRequest& message) {
    return users_.delete_user(writer_, message.name());
  }

  Outcome get_user(const etcdserverpb::AuthUserGetRequest& message) {
    const Result<std::vector<std::string>> roles = users_.roles_of(message.name());
    return roles.ok() ? names(*roles) : Outcome(roles.status());
  }

  Outcome grant_role(const etcdserverpb::AuthUserGrantRoleRequest& message) {
    return users_.grant_role(writer_, message.user(), message.role());
  }

  Outcome revoke_role(const etcdserverpb::AuthUserRevokeRoleRequest& message) {
    return users_.revoke_role(writer_, message.name(), message.role());
  }

  Outcome add_role(const etcdserverpb::AuthRoleAddRequest& message) {
    return users_.add_role(writer_, message.name());
  }

  Outcome delete_role(const etcdserverpb::AuthRoleDeleteRequest& message) {
    return users_.delete_role(writer_, message.role());
  }

  Outcome get_role(const etcdserverpb::AuthRoleGetRequest& message) {
    const Result<std::vector<authpb::Permission>> permissions =
        users_.permissions_of(message.role());
    if (!permissions.ok()) return permissions.status();
    Outcome outcome;
    for (const authpb::Permission& each : *permissions) {
      codec::append_bytes_field(outcome.fields, 2, each.SerializeAsString());
    }
    return outcome;
  }

  Outcome grant_permission(const etcdserverpb::AuthRoleGrantPermissionRequest& message) {
    if (!message.has_perm()) return etcd::errors::kPermissionNotGiven.status();
    return users_.grant_permission(writer_, message.name(), message.perm());
  }

  Outcome revoke_permission(const etcdserverpb::AuthRoleRevokePermissionRequest& message) {
    return users_.revoke_permission(writer_, message.role(), message.key(), message.range_end());
  }

  auth::Store& users_;
  backend::Writer& writer_;
  const Request& request_;
};

}  // namespace

Outcome apply_auth(auth::Store& users, backend::Writer& writer, const Request& request) {
  return AuthRequest(users, writer, request).apply();
}

}  // namespace gatehouse::apply
