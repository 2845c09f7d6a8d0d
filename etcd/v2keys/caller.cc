#include "etcd/v2keys/caller.h"

#include <utility>

#include "common/codec/base64.h"
#include "common/rpc/typed.h"
#include "etcd/v2keys/service.h"
#include "proto/rpc.pb.h"

namespace gatehouse::v2keys {

namespace {

// What stands behind "Basic ", which is written in any case.
std::string basic_credentials(const http::RequestHead& head) {
  constexpr std::string_view kScheme = "basic ";
  const std::string_view field = head.headers.get("authorization").value_or("");
  for (size_t i = 0; i < kScheme.size(); ++i) {
    if (i == field.size() || (field[i] | 0x20) != kScheme[i]) return {};
  }
  return std::string(field.substr(kScheme.size()));
}

// There was no token, or it has ended: a login may help.
bool wants_login(const Status& status) {
  for (const std::string_view words :
       {"user name is empty", "invalid auth token", "revision of auth store is old"}) {
    if (status.message().find(words) != std::string::npos) return true;
  }
  return false;
}

}  // namespace

const std::string* Tokens::find(const std::string& credentials) const {
  const auto found = tokens_.find(credentials);
  return found == tokens_.end() ? nullptr : &found->second;
}

void Tokens::keep(const std::string& credentials, std::string token) {
  if (tokens_.size() >= kMaxTokens) tokens_.clear();
  tokens_[credentials] = std::move(token);
}

Caller::Caller(Service& service, const http::ServerStream& stream)
    : service_(service), stream_(stream), credentials_(basic_credentials(stream.request())) {}

rpc::CallOptions Caller::watch_options() const {
  rpc::CallOptions options;
  options.peer = &stream_.peer();
  const std::string* token = service_.tokens().find(credentials_);
  if (token != nullptr && !token->empty()) options.metadata.emplace_back("token", *token);
  return options;
}

rpc::CallOptions Caller::call_options() const {
  rpc::CallOptions options = watch_options();
  options.deadline_ms = service_.deadline_ms();
  return options;
}

void Caller::call(std::string_view method, std::string message, rpc::UnaryDone done) {
  start(method, std::move(message), std::move(done), /*may_log_in=*/!credentials_.empty());
}

void Caller::start(std::string_view method, std::string message, rpc::UnaryDone done,
                   bool may_log_in) {
  const std::string_view sent = message;
  if (!may_log_in) {
    call_ = rpc::call_unary(service_.store(), method, call_options(), sent, std::move(done));
    return;
  }
  call_ = rpc::call_unary(service_.store(), method, call_options(), sent,
                          [this, method, message, done = std::move(done)](
                              const rpc::CallResult& result, std::string_view answer) mutable {
                            if (!wants_login(result.status)) return done(result, answer);
                            log_in(method, std::move(message), std::move(done));
                          });
}

void Caller::log_in(std::string_view method, std::string message, rpc::UnaryDone done) {
  service_.tokens().forget(credentials_);
  etcdserverpb::AuthenticateRequest request;
  const Result<std::string> decoded = codec::base64_decode(credentials_);
  const std::string pair = decoded.ok() ? *decoded : "";
  const size_t colon = pair.find(':');
  request.set_name(pair.substr(0, colon));
  if (colon != std::string::npos) request.set_password(pair.substr(colon + 1));
  call_ =
      rpc::call_unary(service_.store(), "/etcdserverpb.Auth/Authenticate", call_options(),
                      rpc::serialize_message(request),
                      [this, method, message = std::move(message), done = std::move(done)](
                          const rpc::CallResult& result, std::string_view bytes) mutable {
                        etcdserverpb::AuthenticateResponse answer;
                        if (!result.status.ok() || !rpc::parse_message(bytes, answer).ok()) {
                          return done(result, {});
                        }
                        service_.tokens().keep(credentials_, answer.token());
                        start(method, std::move(message), std::move(done), /*may_log_in=*/false);
                      });
}

}  // namespace gatehouse::v2keys
