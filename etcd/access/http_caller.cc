#include "etcd/access/http_caller.h"

#include <utility>

#include "common/codec/base64.h"
#include "common/rpc/typed.h"
#include "proto/rpc.pb.h"

namespace gatehouse::etcd {

const std::string* TokenCache::find(std::string_view credentials) const {
  const auto found = tokens_.find(std::string(credentials));
  return found == tokens_.end() ? nullptr : &found->second;
}

void TokenCache::keep(std::string_view credentials, std::string token) {
  if (tokens_.size() >= kMaxTokens) tokens_.clear();
  tokens_[std::string(credentials)] = std::move(token);
}

HttpCaller::HttpCaller(const http::ServerStream& stream, env::Executor& executor,
                       rpc::CallTarget& target, TokenCache& tokens, uint64_t timeout_ms)
    : stream_(stream),
      executor_(executor),
      target_(target),
      tokens_(tokens),
      timeout_ms_(timeout_ms),
      credentials_(credentials_of(stream)) {}

rpc::CallOptions HttpCaller::watch_options() const {
  rpc::CallOptions options = options_as_caller(stream_);
  if (credentials_.kind != Credentials::Kind::kPassword) return options;
  if (const std::string* token = tokens_.find(credentials_.value)) {
    options.metadata.emplace_back("token", *token);
    options.peer = &stream_.peer();
  }
  return options;
}

rpc::CallOptions HttpCaller::call_options() const {
  rpc::CallOptions options = watch_options();
  options.deadline_ms = executor_.now_ms() + timeout_ms_;
  return options;
}

void HttpCaller::call(std::string_view method, std::string message, rpc::UnaryDone done) {
  const rpc::CallOptions options = call_options();
  if (credentials_.kind != Credentials::Kind::kPassword) {
    call_ = rpc::call_unary(target_, method, options, message, std::move(done));
    return;
  }
  // A proxy that shows the members a certificate gets "permission denied" for having no token.
  const auto needs_login = options.metadata.empty() ? is_auth_error : is_token_error;
  const std::string sent = message;
  call_ = rpc::call_unary(
      target_, method, options, sent,
      [this, method, needs_login, message = std::move(message), done = std::move(done)](
          const rpc::CallResult& result, std::string_view answer) mutable {
        if (!needs_login(result.status.message())) return done(result, answer);
        log_in(method, std::move(message), std::move(done));
      });
}

void HttpCaller::log_in(std::string_view method, std::string message, rpc::UnaryDone done) {
  tokens_.forget(credentials_.value);
  etcdserverpb::AuthenticateRequest request;
  const Result<std::string> decoded = codec::base64_decode(credentials_.value);
  const std::string pair = decoded.ok() ? *decoded : "";
  const size_t colon = pair.find(':');
  request.set_name(pair.substr(0, colon));
  if (colon != std::string::npos) request.set_password(pair.substr(colon + 1));
  rpc::CallOptions options = call_options();
  options.peer = &stream_.peer();  // a failed login is logged with the client's address
  call_ = rpc::call_unary(
      target_, "/etcdserverpb.Auth/Authenticate", options, rpc::serialize_message(request),
      [this, method, message = std::move(message), done = std::move(done)](
          const rpc::CallResult& result, std::string_view bytes) mutable {
        if (!result.status.ok()) return done(result, {});
        etcdserverpb::AuthenticateResponse answer;
        const Status parsed = rpc::parse_message(bytes, answer);
        if (!parsed.ok()) return done(rpc::CallResult{parsed, {}, rpc::Executed::kNo}, {});
        tokens_.keep(credentials_.value, answer.token());
        call_ = rpc::call_unary(target_, method, call_options(), message, std::move(done));
      });
}

}  // namespace gatehouse::etcd
