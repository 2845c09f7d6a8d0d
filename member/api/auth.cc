// Auth: users, roles and logins. All of it goes through the log, questions too, as etcd has it.
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <utility>

#include "common/codec/base64.h"
#include "common/codec/proto_fields.h"
#include "common/env/entropy.h"
#include "etcd/errors.h"
#include "member/api/services.h"
#include "member/api/unary.h"
#include "member/auth/password.h"
#include "member/auth/verified_passwords.h"
#include "proto/raft_internal.pb.h"
#include "proto/rpc.pb.h"

namespace gatehouse::api {

namespace {

constexpr const char* kAuthService = "etcdserverpb.Auth";

// The entry is the request, and its applying checks and answers. Only what parses goes into the
// log.
template <typename Message, apply::Kind kKind>
class LoggedCall final : public Unary {
 public:
  using Unary::Unary;

 private:
  void run() override {
    Message message;
    if (!parse_or_fail(message)) return;
    propose(kKind, request());
  }
};

class RoleAdd final : public Unary {
 public:
  using Unary::Unary;

 private:
  void run() override {
    etcdserverpb::AuthRoleAddRequest message;
    if (!parse_or_fail(message)) return;
    if (message.name().size() > auth::kMaxNameBytes)
      return fail(etcd::errors::kNameTooLong.status());
    propose(apply::Kind::kAuthRoleAdd, request());
  }
};

class PasswordCall : public Unary {
 public:
  using Unary::Unary;

 protected:
  // Runs `work` in the password pool and `then` on this loop, each only if the call still exists.
  // Fails the call if the pool's queue is full.
  void run_in_pool(std::function<void()> work, std::function<void()> then) {
    const bool queued = context().operations.hash(
        context().lane,
        [owner = lifetime().observe(), work = std::move(work)] {
          if (!owner.expired()) work();
        },
        lifetime().guard(std::move(then)));
    if (!queued) fail(etcd::errors::kTooManyRequests.status());
  }
};

// A request with a new password, which the log gets as a hash.
template <typename Message, apply::Kind kKind>
class WithPassword : public PasswordCall {
 public:
  using PasswordCall::PasswordCall;
  ~WithPassword() override { auth::wipe(*message_.mutable_password()); }

 protected:
  bool parse() {
    const bool parsed = rpc::parse_message(request(), message_).ok();
    wipe_request();
    if (!parsed) fail(etcd::errors::kUndecodable.status());
    return parsed;
  }

  void propose_hashed() {
    struct Work {
      std::string password;
      Result<std::string> hash = std::string();
      ~Work() { auth::wipe(password); }
    };
    const auto work = std::make_shared<Work>();
    work->password.swap(*message_.mutable_password());
    if (work->password.size() > auth::kMaxPasswordBytes)
      return fail(etcd::errors::kPasswordTooLong.status());
    // The entry's applying asks again; before that nobody else makes this member work.
    const Status allowed = context().callers.check(call(), Access::kAdmin);
    if (!allowed.ok()) return fail(allowed);
    run_in_pool(
        [work, cost = context().limits.bcrypt_cost] {
          env::SystemEntropy entropy;
          std::string salt(16, '\0');
          entropy.fill(std::as_writable_bytes(std::span(salt)));
          work->hash = auth::hash_password(work->password, cost, salt);
        },
        [this, work] {
          if (!work->hash.ok()) return fail(work->hash.status());
          message_.set_hashedpassword(codec::base64_encode(*work->hash));
          propose(kKind, message_.SerializeAsString());
        });
  }

  Message message_;
};

class UserAdd final
    : public WithPassword<etcdserverpb::AuthUserAddRequest, apply::Kind::kAuthUserAdd> {
 public:
  using WithPassword::WithPassword;

 private:
  void run() override {
    if (!parse()) return;
    if (message_.name().size() > auth::kMaxNameBytes)
      return fail(etcd::errors::kNameTooLong.status());
    if (!message_.options().no_password()) return propose_hashed();
    // Whatever came with it is of no use, and no business of the log's.
    message_.clear_password();
    message_.clear_hashedpassword();
    propose(apply::Kind::kAuthUserAdd, message_.SerializeAsString());
  }
};

class UserChangePassword final : public WithPassword<etcdserverpb::AuthUserChangePasswordRequest,
                                                     apply::Kind::kAuthUserChangePassword> {
 public:
  using WithPassword::WithPassword;

 private:
  void run() override {
    if (!parse()) return;
    if (!message_.password().empty()) return propose_hashed();
    propose(apply::Kind::kAuthUserChangePassword, message_.SerializeAsString());
  }
};

bool verify_password(std::string_view password, std::string_view hash) {
  // Its entries do not depend on any member's state, so one serves the whole process.
  static auth::VerifiedPasswords verified;
  if (verified.contains(password, hash)) return true;
  if (!auth::password_matches(password, hash)) return false;
  verified.add(password, hash);
  return true;
}

//   read index --> compare --> entry --> answer
//                     ^----------'  users or roles have changed meanwhile
class Authenticate final : public PasswordCall {
 public:
  using PasswordCall::PasswordCall;

 private:
  void run() override {
    etcdserverpb::AuthenticateRequest message;
    const bool parsed = rpc::parse_message(request(), message).ok();
    wipe_request();
    if (!parsed) return fail(etcd::errors::kUndecodable.status());
    attempt_->name = message.name();
    attempt_->password.swap(*message.mutable_password());
    read_index();
  }

  void on_readable() override { compare(); }

  void compare() {
    const Result<auth::Store::Login> login = context().callers.users().login(attempt_->name);
    if (!login.ok()) return refuse(login.status());
    if (!context().callers.take_passwords()) return refuse(etcd::errors::kLoginFailed.status());
    revision_ = login->revision;
    // A name that is not there takes as long as one that is, so that nobody learns names that way.
    attempt_->hash =
        login->hash.empty() ? auth::hash_of_nothing(context().limits.bcrypt_cost) : login->hash;
    run_in_pool(
        [waiting = std::weak_ptr(attempt_), tokens = context().callers.web_tokens(),
         revision = revision_] {
          // The queue must not keep the name and password of a caller that has left: they can be large.
          const std::shared_ptr<Attempt> attempt = waiting.lock();
          if (!attempt) return;
          attempt->matches = verify_password(attempt->password, attempt->hash);
          // Signing now spares a verified caller a second wait in the queue.
          if (attempt->matches && tokens != nullptr) {
            attempt->web_token = tokens->issue({attempt->name, revision});
          }
        },
        [this] { attempt_->matches ? log_in() : refuse(etcd::errors::kLoginFailed.status()); });
  }

  void log_in() {
    etcdserverpb::InternalAuthenticateRequest message;
    message.set_name(attempt_->name);
    if (context().callers.web_tokens() == nullptr) message.set_simple_token(new_letters());
    propose_as(Identity(), apply::Kind::kAuthenticate, message.SerializeAsString());
  }

  void on_outcome(apply::Outcome outcome) override {
    if (!outcome.status.ok()) return fail(outcome.status);
    if (revision_ != context().callers.users().revision()) return compare();
    if (context().callers.web_tokens() == nullptr) return answer(outcome.revision, outcome.fields);
    if (!attempt_->web_token.ok()) return fail(attempt_->web_token.status());
    std::string fields;
    codec::append_bytes_field(fields, 2, *attempt_->web_token);
    answer(outcome.revision, fields);
  }

  void refuse(const Status& why) {
    if (context().callers.users().enabled()) {
      LOG_WARN_LIMITED(context().logger, "invalid authentication was requested",
                       {"user", attempt_->name}, {"error", why.message()});
    }
    fail(why);
  }

  static std::string new_letters() {
    env::SystemEntropy entropy;
    std::string letters;
    for (size_t i = 0; i < auth::kTokenLetters; ++i) {
      const uint64_t letter = entropy.below(52);
      letters += static_cast<char>(letter < 26 ? 'a' + letter : 'A' + (letter - 26));
    }
    return letters;
  }

  // Outlives the call while it is being compared.
  struct Attempt {
    std::string name;
    std::string password;
    std::string hash;
    bool matches = false;
    Result<std::string> web_token = std::string();
    ~Attempt() { auth::wipe(password); }
  };
  const std::shared_ptr<Attempt> attempt_ = std::make_shared<Attempt>();
  uint64_t revision_ = 0;  // of the users that the password was compared with
};

template <typename Message, apply::Kind kKind>
void add_logged(rpc::Server& server, Context& context, const char* name) {
  add_method<LoggedCall<Message, kKind>>(server, context, kAuthService, name);
}

}  // namespace

void add_auth(rpc::Server& server, Context& context) {
  using apply::Kind;
  namespace pb = etcdserverpb;
  add_logged<pb::AuthEnableRequest, Kind::kAuthEnable>(server, context, "AuthEnable");
  add_logged<pb::AuthDisableRequest, Kind::kAuthDisable>(server, context, "AuthDisable");
  add_logged<pb::AuthStatusRequest, Kind::kAuthStatus>(server, context, "AuthStatus");
  add_method<Authenticate>(server, context, kAuthService, "Authenticate");
  add_method<UserAdd>(server, context, kAuthService, "UserAdd");
  add_logged<pb::AuthUserGetRequest, Kind::kAuthUserGet>(server, context, "UserGet");
  add_logged<pb::AuthUserListRequest, Kind::kAuthUserList>(server, context, "UserList");
  add_logged<pb::AuthUserDeleteRequest, Kind::kAuthUserDelete>(server, context, "UserDelete");
  add_method<UserChangePassword>(server, context, kAuthService, "UserChangePassword");
  add_logged<pb::AuthUserGrantRoleRequest, Kind::kAuthUserGrantRole>(server, context,
                                                                     "UserGrantRole");
  add_logged<pb::AuthUserRevokeRoleRequest, Kind::kAuthUserRevokeRole>(server, context,
                                                                       "UserRevokeRole");
  add_method<RoleAdd>(server, context, kAuthService, "RoleAdd");
  add_logged<pb::AuthRoleGetRequest, Kind::kAuthRoleGet>(server, context, "RoleGet");
  add_logged<pb::AuthRoleListRequest, Kind::kAuthRoleList>(server, context, "RoleList");
  add_logged<pb::AuthRoleDeleteRequest, Kind::kAuthRoleDelete>(server, context, "RoleDelete");
  add_logged<pb::AuthRoleGrantPermissionRequest, Kind::kAuthRoleGrantPermission>(
      server, context, "RoleGrantPermission");
  add_logged<pb::AuthRoleRevokePermissionRequest, Kind::kAuthRoleRevokePermission>(
      server, context, "RoleRevokePermission");
}

}  // namespace gatehouse::api
