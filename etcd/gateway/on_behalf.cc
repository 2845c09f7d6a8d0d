#include "etcd/gateway/on_behalf.h"

#include <string>

#include "etcd/gateway/exchange.h"
#include "etcd/transcode/envelope.h"
#include "etcd/transcode/headers.h"

namespace gatehouse::gateway {

rpc::CallOptions on_behalf_of(const http::ServerStream& stream, uint64_t deadline_ms) {
  rpc::CallOptions options{.deadline_ms = deadline_ms, .peer = &stream.peer()};
  if (const auto credential = stream.request().headers.get("authorization")) {
    const auto headers = transcode::call_headers({{"authorization", std::string(*credential)}}, "");
    if (headers.ok()) options.metadata = headers->metadata;
  }
  return options;
}

web::Answer error_answer(const Status& status) {
  return error_answer(status, transcode::error_body(status));
}

}  // namespace gatehouse::gateway
