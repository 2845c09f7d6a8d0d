#include "proxy/identity/auth_revision.h"

#include <utility>

#include "common/rpc/typed.h"
#include "etcd/access/credentials.h"
#include "etcd/client/call.h"
#include "etcd/errors.h"
#include "proto/rpc.pb.h"

namespace gatehouse::identity {
namespace {

constexpr char kProbeUser[] = "(gatehouse-proxy revision probe)";
// Members read the claim as a double.
constexpr uint64_t kMaxRevision = uint64_t{1} << 52;

}  // namespace

AuthRevision::AuthRevision(env::Executor& executor, Voucher& voucher, rpc::CallTarget& members,
                           log::Logger logger, bool polls,
                           UniqueFunction<bool()> withstands_auth_status)
    : executor_(executor),
      voucher_(voucher),
      members_(members),
      logger_(std::move(logger)),
      polls_(polls),
      withstands_auth_status_(std::move(withstands_auth_status)),
      poll_timer_(executor, [this] { verify(); }) {
  if (polls_) poll_timer_.arm(0);
}

rpc::CallOptions AuthRevision::options_with(std::string token) const {
  rpc::CallOptions options;
  options.deadline_ms = executor_.now_ms() + kTimeoutMs;
  if (!token.empty()) options.metadata.emplace_back("token", std::move(token));
  return options;
}

void AuthRevision::update(UniqueFunction<void()> done) {
  waiting_for_next_.push_back(std::move(done));
  verify();
}

void AuthRevision::verify() {
  if (call_) return;
  waiting_ = std::exchange(waiting_for_next_, {});
  call_ = rpc::call_unary(
      members_, client::kTxn.path, options_with(voucher_.token_for(kProbeUser)), "",
      [this](const rpc::CallResult& result, std::string_view) {
        etcd::is_old_auth_revision(result.status.message()) ? ask() : finish(result.status);
      });
}

void AuthRevision::ask() {
  if (!withstands_auth_status_()) return search(0, 0);
  call_ = client::call(
      members_, client::kAuthStatus, options_with(""), etcdserverpb::AuthStatusRequest(),
      [this](const rpc::CallResult& result, const etcdserverpb::AuthStatusResponse& status) {
        if (!result.status.ok()) return search(0, 0);
        voucher_.set_revision(status.authrevision());
        finish(Status());
      });
}

void AuthRevision::search(uint64_t too_old, uint64_t accepted) {
  if (accepted == too_old + 1) {
    voucher_.set_revision(accepted);
    return finish(Status());
  }
  if (too_old > kMaxRevision) return finish(etcd::errors::kOldAuthRevision.status());
  const uint64_t guess = accepted == 0 ? 2 * too_old + 16 : too_old + (accepted - too_old) / 2;
  etcdserverpb::RangeRequest read;
  read.set_key(kProbeUser);
  read.set_count_only(true);
  call_ = rpc::call_unary(
      members_, client::kRange.path, options_with(voucher_.sign(kProbeUser, guess)),
      rpc::serialize_message(read),
      [this, too_old, accepted, guess](const rpc::CallResult& result, std::string_view) {
        if (etcd::is_old_auth_revision(result.status.message())) return search(guess, accepted);
        if (result.status.code() == StatusCode::kPermissionDenied) return search(too_old, guess);
        finish(result.status);
      });
}

void AuthRevision::finish(const Status& status) {
  if (polls_) {
    poll_timer_.arm(kPollMs);
    if (status.ok()) {
      key_refused_ = false;
    } else if (etcd::errors::kInvalidToken.matches(status)) {
      if (!std::exchange(key_refused_, true)) {
        LOG_ERROR(logger_,
                  "the members refuse tokens signed with --user-token-key, so certificate users "
                  "are refused: run the members with --auth-token=jwt, the same key, and the "
                  "sign-method of --user-token-method",
                  {"key", voucher_.key_file()});
      }
    } else if (status.code() != StatusCode::kUnavailable) {
      LOG_WARN_LIMITED(logger_,
                       "cannot determine the auth revision for --user-token-key; certificate users "
                       "may be refused",
                       {"key", voucher_.key_file()}, {"error", status.message()});
    }
  }
  call_.reset();
  for (auto& done : std::exchange(waiting_, {})) done();
  if (!waiting_for_next_.empty()) verify();
}

}  // namespace gatehouse::identity
