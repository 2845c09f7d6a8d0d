#include "etcd/v2keys/service.h"

#include <utility>
#include <variant>

#include "common/base/clean_path.h"
#include "common/base/hex.h"
#include "common/codec/percent.h"
#include "common/rpc/typed.h"
#include "etcd/client/methods.h"
#include "etcd/v2keys/cluster.h"
#include "etcd/v2keys/conversation.h"
#include "etcd/v2keys/keys.h"
#include "etcd/v2keys/request.h"

namespace gatehouse::v2keys {

namespace {

// As Go's mux, before any handler is asked.
web::Answer moved_to(std::string_view path, std::string_view query) {
  std::string to = codec::percent_encode(path, "-_.~$&+,/:;=@");
  if (!query.empty()) to.append("?").append(query);
  web::Answer answer;
  answer.status = 301;
  answer.content_type = "text/html; charset=utf-8";
  answer.headers.add("location", to);
  answer.body = "<a href=\"" + to + "\">Moved Permanently</a>.\n\n";
  return answer;
}

}  // namespace

Service::Service(env::Executor& executor, rpc::CallTarget& store, etcd::TokenCache& tokens,
                 const Options& options, const web::Cors& cors)
    : store_(store), options_(options), cors_(cors), with_passwords_(executor, store, tokens) {}

Service::~Service() = default;

std::unique_ptr<http::StreamHandler> Service::start(http::ServerStream& stream) {
  const http::RequestHead& head = stream.request();
  auto unescaped = unescape(web::path_of(head), /*plus_is_space=*/false);
  if (unescaped.index() != 0) {
    return web::answer_now(stream, web::text_error(400, "400 Bad Request"), cors_);
  }
  const std::string path = std::get<0>(std::move(unescaped));
  std::string clean = clean_path(path);
  if (clean != path && clean + "/" != path) {
    if (path.ends_with('/')) clean += '/';
    return web::answer_now(stream, moved_to(clean, web::query_of(head)), cors_);
  }
  constexpr std::string_view kKeys = "/v2/keys";
  if (clean == kKeys) return start_keys(*this, stream, "/");
  if (clean.starts_with(std::string(kKeys) + "/")) {
    return start_keys(*this, stream, clean.substr(kKeys.size()));
  }
  // These have no other form.
  if (auto handler = start_cluster(*this, stream, path)) return handler;
  return web::answer_now(stream, web::text_error(404, "404 page not found"), cors_);
}

web::Answer Service::answer_of(const Response& response) {
  if (response.cluster_id != 0) cluster_id_ = response.cluster_id;
  web::Answer answer;
  answer.status = response.status;
  answer.body = response.body;
  if (cluster_id_ != 0) answer.headers.add("x-etcd-cluster-id", to_hex(cluster_id_));
  answer.headers.add("x-etcd-index", std::to_string(response.index));
  if (response.raft_term != 0) {
    // v3 does not tell the log's index; revisions grow with it.
    answer.headers.add("x-raft-index", std::to_string(response.index));
    answer.headers.add("x-raft-term", std::to_string(response.raft_term));
  }
  return answer;
}

void Service::tidy(const Response& response, const rpc::CallOptions& options) {
  for (const int64_t lease : response.idle_leases) {
    etcdserverpb::LeaseRevokeRequest revoke;
    revoke.set_id(lease);
    const uint64_t id = next_call_++;
    background_[id] =
        rpc::call_unary(store_, client::kLeaseRevoke.path, options, rpc::serialize_message(revoke),
                        [this, id](const rpc::CallResult&, std::string_view) {
                          background_.erase(id);  // the lease ends by itself, too
                        });
  }
}

}  // namespace gatehouse::v2keys
