#include "etcd/gateway/refusal.h"

#include "common/rpc/server.h"
#include "common/web/answer.h"
#include "etcd/client/methods.h"
#include "etcd/transcode/envelope.h"

namespace gatehouse::gateway {

bool is_watch_path(std::string_view path) {
  if (path == client::kWatch.path || path == "/v3electionpb.Election/Observe") return true;
  return path.starts_with("/v3") &&
         (path.ends_with("/watch") || path.ends_with("/election/observe"));
}

std::unique_ptr<http::StreamHandler> refuse_request(http::ServerStream& stream, const Status& why) {
  if (rpc::Server::is_grpc(stream.request())) return rpc::Server::refuse(stream, why);
  web::Answer answer;
  answer.status = transcode::http_status(why.code());
  answer.body = transcode::error_body(why);
  // The request's origin has not been checked.
  return web::answer_now(stream, answer, web::Cors::none());
}

}  // namespace gatehouse::gateway
