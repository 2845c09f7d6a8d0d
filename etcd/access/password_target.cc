#include "etcd/access/password_target.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "common/rpc/typed.h"
#include "etcd/access/credentials.h"
#include "etcd/access/password_attempt.h"
#include "etcd/access/source_headers.h"
#include "etcd/client/methods.h"
#include "etcd/rpcs.h"
#include "etcd/watch_messages.h"
#include "proto/rpc.pb.h"

namespace gatehouse::etcd {
namespace {

constexpr uint64_t kLoginTimeoutMs = 15'000;
// Every change of users or roles invalidates all JWTs, even one that has just been issued.
constexpr int kMaxTokenRenewals = 4;

bool is_jwt(std::string_view token) { return std::count(token.begin(), token.end(), '.') == 2; }

// A transaction that does nothing but make a member verify the token. The age of a JWT is checked
// only together with a key, so for a JWT it reads one in the branch that never runs.
std::string token_check_request(std::string_view token) {
  etcdserverpb::TxnRequest txn;
  if (is_jwt(token)) {
    etcdserverpb::RangeRequest& range = *txn.add_failure()->mutable_request_range();
    range.set_key(std::string(1, '\0'));
    range.set_serializable(true);
  }
  return rpc::serialize_message(txn);
}

}  // namespace

class PasswordTarget::Call final : public rpc::ClientCall, private rpc::ClientHandler {
 public:
  Call(const PasswordTarget& owner, std::string_view path, rpc::CallOptions options,
       std::string_view credentials, rpc::ClientHandler& handler)
      : executor_(owner.executor_),
        target_(owner.target_),
        tokens_(owner.tokens_),
        handler_(handler),
        path_(path),
        credentials_(credentials),
        options_(std::move(options)),
        token_(tokens_.find(credentials)),
        login_(executor_, [this] { on_login(); }) {
    std::erase_if(options_.metadata, [](const auto& entry) { return is_credential(entry.first); });
    if (options_.peer != nullptr) {
      peer_ = *options_.peer;
      peer_.certificate_verified = false;  // the password takes precedence
      options_.peer = &peer_;
    }
    // A read is first tried anonymously: during an outage, a proxy's mirror serves only those.
    if (token_.empty() && path_ != client::kRange.path) token_ = kPlaceholderToken;
    needs_token_check() ? check_token() : start_call();
  }

  void send(std::string_view message) override {
    if (call_ && kept_bytes_ >= kSendWindow) commit();
    if (!committed_) {
      kept_.emplace_back(message);
      kept_bytes_ += sizeof(std::string) + message.size();
    }
    if (call_) call_->send(message);
  }
  bool can_send() const override { return call_ ? call_->can_send() : kept_bytes_ < kSendWindow; }
  void half_close() override {
    half_closed_ = true;
    if (call_) call_->half_close();
  }
  void want_message() override {
    if (call_) call_->want_message();
  }

 private:
  // Two kinds of calls do not reliably report a bad token: streams, and calls without keys, which
  // accept a JWT that predates a password change.
  bool needs_token_check() const {
    const Rpc* const method = find_rpc(path_);
    if (method == nullptr) return is_jwt(token_);
    if (method->kind != RpcKind::kUnary) return true;
    return is_jwt(token_) && method->permission != Permission::kKeys;
  }

  void mark_peer(bool marked) {
    peer_.alpn.resize(std::min(peer_.alpn.find(PasswordAttempt::kMark), peer_.alpn.size()));
    if (marked) peer_.alpn += PasswordAttempt::kMark;
  }

  rpc::CallOptions options_with_token(bool is_check) {
    rpc::CallOptions options = options_;
    if (!token_.empty()) options.metadata.emplace_back("token", token_);
    const bool may_repeat = renewals_ < kMaxTokenRenewals && credentials_ != kCrossSitePassword;
    mark_peer(may_repeat);
    if (may_repeat && (is_check || token_.empty() || token_ == kPlaceholderToken)) {
      options.metadata.emplace_back(PasswordAttempt::kMark, "1");
    }
    return options;
  }

  void check_token() {
    check_ = rpc::call_unary(target_, client::kTxn.path, options_with_token(/*is_check=*/true),
                             token_check_request(token_),
                             [this](const rpc::CallResult& result, std::string_view) {
                               should_renew(result.status.message()) ? renew_token() : resume();
                             });
  }

  void start_call() {
    call_ = target_.start(path_, options_with_token(/*is_check=*/false), *this);
    for (const std::string& message : kept_) call_->send(message);
    if (half_closed_) call_->half_close();
  }

  void resume() {
    start_call();
    if (!half_closed_ && call_->can_send()) handler_.on_can_send();
  }

  // From here on the call cannot be repeated.
  void commit() {
    committed_ = true;
    kept_.clear();
  }

  bool should_renew(std::string_view error) const {
    if (committed_ || renewals_ == kMaxTokenRenewals) return false;
    // A proxy that shows the members a certificate gets "permission denied" for having no token.
    return token_.empty() ? is_auth_error(error) : is_token_error(error);
  }

  void renew_token() {
    call_.reset();
    ++renewals_;
    mark_peer(false);
    if (credentials_ == kCrossSitePassword) {
      return fail(Status(StatusCode::kPermissionDenied,
                         "HTTP Basic is not accepted in this cross-origin request; send a token, "
                         "or a POST with Content-Type: application/json"));
    }
    // Another call may have logged in while this one was in flight.
    if (std::string cached = tokens_.find(credentials_); !cached.empty() && cached != token_) {
      token_ = std::move(cached);
      return resume();
    }
    const uint64_t now_ms = executor_.now_ms();
    rpc::CallOptions options = options_;
    options.deadline_ms = now_ms + kLoginTimeoutMs;
    options.max_silence_ms = 0;  // more patient calls may share the login
    login_.wait(tokens_.log_in(credentials_, options));
    if (options_.deadline_ms) {
      login_.give_up_after(std::max(*options_.deadline_ms, now_ms) - now_ms);
    } else if (options_.max_silence_ms != 0) {
      login_.give_up_after(options_.max_silence_ms);
    }
  }

  void on_login() {
    const Result<std::string> token = login_.take();
    if (!token.ok()) return fail(token.status());
    token_ = *token;
    resume();
  }

  void fail(const Status& status) { handler_.on_finish({status, {}, rpc::Executed::kNo}); }

  void on_initial_metadata(const rpc::Metadata& metadata) override {
    // That of a read says who has answered it. A refused attempt must not take its place.
    if (path_ == client::kRange.path && !SourceHeaders::has_source(metadata)) return;
    if (!std::exchange(metadata_delivered_, true)) handler_.on_initial_metadata(metadata);
  }
  void on_message(std::string_view message) override {
    // A watch is refused in a message, possibly by another member than the one that was checked.
    if (!committed_ && path_ == client::kWatch.path &&
        should_renew(parse_watch_response(message).cancel_reason)) {
      return renew_token();
    }
    commit();
    handler_.on_message(message);
  }
  bool accepts_parts() const override { return handler_.accepts_parts(); }
  void on_part(std::string_view bytes, size_t remaining) override {
    commit();
    handler_.on_part(bytes, remaining);
  }
  void on_can_send() override { handler_.on_can_send(); }
  void on_finish(const rpc::CallResult& result) override {
    should_renew(result.status.message()) ? renew_token() : handler_.on_finish(result);
  }

  env::Executor& executor_;
  rpc::CallTarget& target_;
  TokenCache& tokens_;
  rpc::ClientHandler& handler_;
  const std::string path_;
  const std::string credentials_;
  env::PeerInfo peer_;
  rpc::CallOptions options_;  // without credentials
  std::string token_;
  int renewals_ = 0;
  std::vector<std::string> kept_;  // the messages sent so far, until commit()
  size_t kept_bytes_ = 0;
  bool committed_ = false;
  bool half_closed_ = false;
  bool metadata_delivered_ = false;
  Login::Waiter login_;
  std::unique_ptr<rpc::ClientCall> check_;
  std::unique_ptr<rpc::ClientCall> call_;  // null during the check and during a login
};

std::unique_ptr<rpc::ClientCall> PasswordTarget::start(std::string_view path,
                                                       const rpc::CallOptions& options,
                                                       rpc::ClientHandler& handler) {
  static const env::PeerInfo no_certificate{};
  const Credentials credentials = credentials_of(options.metadata, no_certificate);
  if (credentials.kind != Credentials::Kind::kPassword) {
    return target_.start(path, options, handler);
  }
  return std::make_unique<Call>(*this, path, options, credentials.value, handler);
}

}  // namespace gatehouse::etcd
