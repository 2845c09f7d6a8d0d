#include "etcd/gateway/on_behalf.h"

#include "etcd/access/credentials.h"
#include "etcd/gateway/exchange.h"
#include "etcd/transcode/envelope.h"

namespace gatehouse::gateway {

rpc::CallOptions on_behalf_of(const http::ServerStream& stream, uint64_t deadline_ms) {
  rpc::CallOptions options = etcd::options_as_caller(stream);
  options.deadline_ms = deadline_ms;
  // No login is made here, so a password counts as an invalid token, as in the gateway.
  if (etcd::credentials_of(stream).kind == etcd::Credentials::Kind::kPassword) {
    options.metadata.emplace_back("authorization", "Basic");
  }
  return options;
}

web::Answer error_answer(const Status& status) {
  return error_answer(status, transcode::error_body(status));
}

}  // namespace gatehouse::gateway
