#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <thread>

#include "common/base/prefix.h"
#include "common/env/entropy.h"
#include "ctl/cli/invocation.h"
#include "ctl/client/rpc.h"
#include "ctl/commands/families.h"
#include "etcd/errors.h"

namespace gatehouse::ctl {
namespace {

namespace pb = etcdserverpb;

Exit no_words(const Invocation& in, const std::string& name) {
  if (in.words.empty()) return {};
  return bad_arguments("auth " + name + " command does not accept any arguments");
}

// The user root needs the role root before authentication may be turned on.
Exit give_root_its_role(Client& client) {
  pb::AuthRoleAddRequest add;
  add.set_name("root");
  pb::AuthRoleAddResponse added;
  const Status status = client.call(rpc::kRoleAdd, add, &added);
  if (!status.ok() && !etcd::errors::kRoleExists.matches(status)) {
    return failed(status);
  }
  pb::AuthUserGrantRoleRequest grant;
  grant.set_user("root");
  grant.set_role("root");
  pb::AuthUserGrantRoleResponse granted;
  CTL_RETURN_IF_ERROR(client.call(rpc::kUserGrantRole, grant, &granted));
  return {};
}

Exit enable_authentication(Client& client) {
  pb::AuthEnableResponse response;
  Status status = client.call(rpc::kAuthEnable, {}, &response);
  if (etcd::errors::kNoRootRole.matches(status)) {
    CTL_RETURN_IF_FAILED(give_root_its_role(client));
    status = client.call(rpc::kAuthEnable, {}, &response);
  }
  CTL_RETURN_IF_ERROR(status);
  return {};
}

constexpr char kProxyRole[] = "proxy";
constexpr char kRescueUser[] = "gatehouse-auth-init";

template <typename Request, typename Response>
Status call_for_status(Client& client, const Method<Request, Response>& method,
                       const Request& request) {
  Response response;
  return client.call(method, request, &response);
}

Status await_auth_status(Client& client, pb::AuthStatusResponse& response) {
  while (true) {
    Status status = client.call(rpc::kAuthStatus, {}, &response);
    if (status.ok() || !client.recover(status)) return status;
    warn_user("waiting for the members: " + status.message());
    std::this_thread::sleep_for(std::chrono::seconds(1));
  }
}

// Without a password, nobody can log in as root through a proxy.
Status ensure_root_user(Client& client) {
  pb::AuthUserAddRequest add;
  add.set_name("root");
  add.mutable_options()->set_no_password(true);
  Status status = call_for_status(client, rpc::kUserAdd, add);
  if (!etcd::errors::kUserExists.matches(status)) return status;
  warn_user(
      "the user root already existed and was kept. If it has a password, that password gives root "
      "access, also through the proxies");
  return Status();
}

Status add_user(Client& client, const pb::AuthenticateRequest& login) {
  pb::AuthUserAddRequest add;
  add.set_name(login.name());
  add.set_password(login.password());
  add.mutable_options()->set_no_password(false);
  return call_for_status(client, rpc::kUserAdd, add);
}

// A restored cluster can have this user with another password.
Status replace_password(Client& client, const pb::AuthenticateRequest& login) {
  warn_user("the user " + login.name() + " already existed; replacing its password");
  pb::AuthUserChangePasswordRequest change;
  change.set_name(login.name());
  change.set_password(login.password());
  return call_for_status(client, rpc::kUserChangePassword, change);
}

Status grant_proxy_role(Client& client, const std::string& user) {
  pb::AuthRoleAddRequest add;
  add.set_name(kProxyRole);
  Status status = call_for_status(client, rpc::kRoleAdd, add);
  if (!status.ok() && !etcd::errors::kRoleExists.matches(status)) return status;
  if (!status.ok()) {
    warn_user("the role proxy already existed; all its users can now change service records");
  }
  for (const char* prefix : {"/skydns/", "/skydns-status/", "/skydns-hosts/"}) {
    pb::AuthRoleGrantPermissionRequest permit;
    permit.set_name(kProxyRole);
    permit.mutable_perm()->set_permtype(authpb::Permission::READWRITE);
    permit.mutable_perm()->set_key(prefix);
    permit.mutable_perm()->set_range_end(prefix_end(prefix));
    GATEHOUSE_RETURN_IF_ERROR(call_for_status(client, rpc::kRoleGrantPermission, permit));
  }
  pb::AuthUserGrantRoleRequest grant;
  grant.set_user(user);
  grant.set_role(kProxyRole);
  return call_for_status(client, rpc::kUserGrantRole, grant);
}

Result<bool> has_proxy_role(Client& client, const std::string& user) {
  pb::AuthUserGetRequest request;
  request.set_name(user);
  pb::AuthUserGetResponse response;
  Status status = client.call(rpc::kUserGet, request, &response);
  if (!status.ok() && !etcd::errors::kUserNotFound.matches(status)) return status;
  return std::count(response.roles().begin(), response.roles().end(), kProxyRole) > 0;
}

Status delete_rescue_user(Client& client) {
  pb::AuthUserDeleteRequest request;
  request.set_name(kRescueUser);
  Status status = call_for_status(client, rpc::kUserDelete, request);
  return etcd::errors::kUserNotFound.matches(status) ? Status() : status;
}

struct Accounts {
  pb::AuthUserListResponse users;
  pb::AuthRoleListResponse roles;

  bool has_user(const std::string& name) const {
    return std::ranges::count(users.users(), name) > 0;
  }
  bool has_role(const std::string& name) const {
    return std::ranges::count(roles.roles(), name) > 0;
  }
};

Status list_accounts(Client& client, Accounts& accounts) {
  GATEHOUSE_RETURN_IF_ERROR(client.call(rpc::kUserList, {}, &accounts.users));
  return client.call(rpc::kRoleList, {}, &accounts.roles);
}

// Deletes the users and roles of `auth init` that did not exist before it ran.
Status delete_new_accounts(Client& client, const Accounts& before, const std::string& proxy_user) {
  for (const std::string& name : {std::string("root"), proxy_user}) {
    pb::AuthUserDeleteRequest request;
    request.set_name(name);
    if (!before.has_user(name))
      GATEHOUSE_RETURN_IF_ERROR(call_for_status(client, rpc::kUserDelete, request));
  }
  for (const char* name : {"root", kProxyRole}) {
    pb::AuthRoleDeleteRequest request;
    request.set_role(name);
    if (!before.has_role(name))
      GATEHOUSE_RETURN_IF_ERROR(call_for_status(client, rpc::kRoleDelete, request));
  }
  return {};
}

// Whether the members take the certificate for root shows only once authentication is on. A
// temporary administrator, whose password is never stored, can then turn it off again.
Exit enable_without_lockout(Client& client, const Accounts& before, const std::string& proxy_user) {
  env::SystemEntropy entropy;
  pb::AuthenticateRequest rescue;
  rescue.set_name(kRescueUser);
  rescue.set_password(std::to_string(entropy.next()) + std::to_string(entropy.next()));
  CTL_RETURN_IF_ERROR(add_user(client, rescue));
  pb::AuthUserGrantRoleRequest grant;
  grant.set_user(kRescueUser);
  grant.set_role("root");
  CTL_RETURN_IF_ERROR(call_for_status(client, rpc::kUserGrantRole, grant));
  CTL_RETURN_IF_FAILED(enable_authentication(client));
  const Status deleted = delete_rescue_user(client);
  if (deleted.ok()) return {};
  if (!etcd::errors::kUserEmpty.matches(deleted) &&
      !etcd::errors::kPermissionDenied.matches(deleted)) {
    return failed(deleted);
  }
  const std::string cause =
      "the members do not accept the certificate as root; connect to them directly over HTTPS, "
      "and start them with --client-cert-auth";
  ClientOptions options = client.options();
  options.user = rescue.name();
  options.password = rescue.password();
  const auto rescuer = Client::connect(std::move(options));
  CTL_RETURN_IF_ERROR(rescuer.status().with_context(cause));
  CTL_RETURN_IF_ERROR(call_for_status(**rescuer, rpc::kAuthDisable, {}).with_context(cause));
  // The next run also deletes it.
  static_cast<void>(delete_rescue_user(client));
  if (const Status status = delete_new_accounts(client, before, proxy_user); !status.ok())
    warn_user("cannot delete the users and roles that this run created: " + status.message());
  return {kExitError, cause + ". Authentication is still disabled"};
}

Exit read_proxy_login(const Invocation& in, pb::AuthenticateRequest& login) {
  if (in.words.size() != 1 || in.words[0].empty() || in.words[0] == "root") {
    return bad_arguments("auth init requires the name of the proxies' user, which cannot be root");
  }
  const char* password = std::getenv("GATEHOUSE_PROXY_PASSWORD");
  login.set_name(in.words[0]);
  login.set_password(password != nullptr ? password : "");
  if (login.password().empty() || login.password().find_first_of(" \t\r\n") != std::string::npos) {
    return bad_arguments("GATEHOUSE_PROXY_PASSWORD is empty, or has a space or a line break");
  }
  return {};
}

bool has_root_certificate(const Credentials& tls) {
  return tls.own != nullptr && tls.own->identity->certificates.front().names.common_name == "root";
}

}  // namespace

Exit run_auth_enable(Invocation& in) {
  CTL_RETURN_IF_FAILED(no_words(in, "enable"));
  CTL_RETURN_IF_FAILED(in.connect());
  CTL_RETURN_IF_FAILED(enable_authentication(in.client()));
  in.out.line("Authentication Enabled");
  return {};
}

// An interrupted run can be repeated.
Exit run_auth_init(Invocation& in) {
  pb::AuthenticateRequest login;
  CTL_RETURN_IF_FAILED(read_proxy_login(in, login));
  CTL_RETURN_IF_FAILED(in.connect());
  Client& client = in.client();
  if (!has_root_certificate(client.options().tls)) {
    return bad_arguments(
        "auth init requires a --cert with the common name root, because root gets no password");
  }
  pb::AuthStatusResponse state;
  CTL_RETURN_IF_ERROR(await_auth_status(client, state));
  CTL_RETURN_IF_ERROR(delete_rescue_user(client));  // of an interrupted run
  const Result<bool> has_role = has_proxy_role(client, login.name());
  CTL_RETURN_IF_ERROR(has_role.status());
  if (state.enabled() && *has_role && call_for_status(client, rpc::kAuthenticate, login).ok()) {
    in.out.line("authentication is already enabled; users and roles were not changed");
    return {};
  }
  Accounts before;
  CTL_RETURN_IF_ERROR(list_accounts(client, before));
  CTL_RETURN_IF_ERROR(ensure_root_user(client));
  if (!before.has_user(login.name())) CTL_RETURN_IF_ERROR(add_user(client, login));
  // Once it is granted, the role is complete and belongs to the operator.
  if (!*has_role) CTL_RETURN_IF_ERROR(grant_proxy_role(client, login.name()));
  if (!state.enabled()) CTL_RETURN_IF_FAILED(enable_without_lockout(client, before, login.name()));
  // This could not be undone, so it waits until the run can no longer back out.
  if (before.has_user(login.name())) CTL_RETURN_IF_ERROR(replace_password(client, login));
  // A user that was created with --no-password ignores a new one.
  const Status verified = call_for_status(client, rpc::kAuthenticate, login);
  if (!verified.ok())
    return failed(verified.with_context(
        "the user " + login.name() +
        " cannot log in; if it was created with --no-password, delete it and run this again"));
  in.out.line(state.enabled()
                  ? "authentication is already enabled; updated the user " + login.name()
                  : "created the users root and " + login.name() + ", and enabled authentication");
  return {};
}

Exit run_auth_disable(Invocation& in) {
  CTL_RETURN_IF_FAILED(no_words(in, "disable"));
  CTL_RETURN_IF_FAILED(in.connect());
  pb::AuthDisableResponse response;
  CTL_RETURN_IF_ERROR(in.client().call(rpc::kAuthDisable, {}, &response));
  in.out.line("Authentication Disabled");
  return {};
}

Exit run_auth_status(Invocation& in) {
  CTL_RETURN_IF_FAILED(no_words(in, "status"));
  CTL_RETURN_IF_FAILED(in.connect());
  pb::AuthStatusResponse response;
  CTL_RETURN_IF_ERROR(in.client().call(rpc::kAuthStatus, {}, &response));
  return emit(
      in.out, response, {.simple = [&](Output& out) {
        out.line(std::string("Authentication Status: ") + (response.enabled() ? "true" : "false"));
        out.line("AuthRevision: " + std::to_string(response.authrevision()));
      }});
}

}  // namespace gatehouse::ctl
