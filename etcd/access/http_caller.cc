#include "etcd/access/http_caller.h"

#include <utility>

namespace gatehouse::etcd {

HttpCaller::HttpCaller(const http::ServerStream& stream, PasswordTarget& target,
                       uint64_t timeout_ms)
    : stream_(stream),
      target_(target),
      timeout_ms_(timeout_ms),
      credentials_(credentials_of(stream)) {}

std::string HttpCaller::token() const {
  if (credentials_.kind == Credentials::Kind::kPassword)
    return target_.tokens().find(credentials_.value);
  return std::string(credentials_.in_header() ? credentials_.value : "");
}

rpc::CallOptions HttpCaller::watch_options() const {
  rpc::CallOptions options = options_as_caller(stream_);
  if (credentials_.kind != Credentials::Kind::kPassword) return options;
  if (std::string issued = token(); !issued.empty()) {
    options.metadata.emplace_back("token", std::move(issued));
    options.peer = &stream_.peer();
  }
  return options;
}

void HttpCaller::call(std::string_view method, std::string_view message, rpc::UnaryDone done) {
  rpc::CallOptions options = options_as_caller(stream_);
  options.max_silence_ms = timeout_ms_;
  if (credentials_.kind == Credentials::Kind::kPassword) {
    options.metadata.emplace_back("authorization", authorization_of(stream_));
    options.peer = &stream_.peer();
  }
  call_ = rpc::call_unary(target_, method, options, message, std::move(done),
                          [this](const rpc::Metadata& initial) { source_.note(initial); });
}

}  // namespace gatehouse::etcd
