#include "etcd/services/handler.h"

#include <set>
#include <utility>

#include "common/codec/json_writer.h"
#include "common/http/fields.h"
#include "common/rpc/typed.h"
#include "etcd/client/methods.h"
#include "etcd/client/requests.h"
#include "etcd/gateway/on_behalf.h"
#include "proto/rpc.pb.h"

namespace gatehouse::etcd {
namespace {

constexpr uint64_t kReadTimeoutMs = 4000;

class ClusterServices final : public http::StreamHandler {
 public:
  ClusterServices(http::ServerStream& stream, PasswordTarget& target, ServiceListing listing,
                  ListingFormat format)
      : stream_(stream),
        listing_(std::move(listing)),
        format_(std::move(format)),
        caller_(stream, target, kReadTimeoutMs) {
    read(*listing_.next_prefix());
  }

  void on_body(std::string_view bytes) override { stream_.consumed(bytes.size()); }
  void on_end(const http::Headers&) override {}
  void on_abort(const http::Abort&) override { caller_.cancel(); }

 private:
  void read(const std::string& prefix) {
    etcdserverpb::RangeRequest request = client::prefix_request(prefix);
    request.set_serializable(true);
    caller_.call(client::kRange.path, rpc::serialize_message(request),
                 [this](const rpc::CallResult& result, std::string_view response) {
                   if (!result.status.ok()) return on_read(result.status);
                   etcdserverpb::RangeResponse range;
                   const Status parsed = rpc::parse_message(response, range);
                   for (const auto& pair : range.kvs()) listing_.add(pair.key(), pair.value());
                   on_read(parsed);
                 });
  }

  void on_read(const Status& read_status) {
    const Status status = listing_.finish_prefix(read_status);
    if (!status.ok()) return web::send(stream_, gateway::error_answer(status), web::Cors::none());
    if (const std::optional<std::string> prefix = listing_.next_prefix()) return read(*prefix);
    web::Answer answer = format_(listing_);
    caller_.add_source_headers(answer.headers);
    web::send(stream_, answer, web::Cors::none());
  }

  http::ServerStream& stream_;
  ServiceListing listing_;
  const ListingFormat format_;
  HttpCaller caller_;
};

web::Answer host_targets(const ServiceListing& listing) {
  codec::JsonWriter json;
  json.begin_array();
  std::set<std::string> targets;
  for (const auto& [host, state] : listing.hosts()) {
    const std::string target(http::authority_of(host.metrics_url));
    if (state == "lost" || host.group.empty() || target.empty() || !targets.insert(target).second) {
      continue;
    }
    json.begin_object().key("targets").begin_array().value(target).end_array();
    json.key("labels").begin_object().field("__metrics_path__", "/proxy/metrics");
    json.field("__scheme__", host.metrics_url.starts_with("https:") ? "https" : "http");
    json.field("host", host.host_name).field("group", host.group).end_object().end_object();
  }
  return {.body = json.end_array().take() + '\n'};
}

}  // namespace

std::unique_ptr<http::StreamHandler> start_cluster_hosts(http::ServerStream& stream,
                                                         PasswordTarget& target,
                                                         std::string prefix) {
  for (const auto& [name, value] : web::query_pairs(web::query_of(stream.request()))) {
    if (name == "prefix") prefix = value;
  }
  ServiceListing listing(std::move(prefix), {.states = {"all"}});
  listing.skip_instances();
  return start_listing(stream, target, std::move(listing), host_targets);
}

std::unique_ptr<http::StreamHandler> start_listing(http::ServerStream& stream,
                                                   PasswordTarget& target, ServiceListing listing,
                                                   ListingFormat format) {
  return std::make_unique<ClusterServices>(stream, target, std::move(listing), std::move(format));
}

std::unique_ptr<http::StreamHandler> start_cluster_services(http::ServerStream& stream,
                                                            PasswordTarget& target,
                                                            std::string prefix,
                                                            std::string domain) {
  ServiceFilter filter{.domain = std::move(domain)};
  for (const auto& [name, value] : web::query_pairs(web::query_of(stream.request()))) {
    if (name == "prefix") {
      prefix = value;
    } else if (const Status added = filter.add(name, value); !added.ok()) {
      return web::answer_now(stream, gateway::error_answer(added), web::Cors::none());
    }
  }
  return start_listing(
      stream, target, ServiceListing(std::move(prefix), std::move(filter)),
      [](const ServiceListing& listing) { return web::Answer{.body = listing.json() + '\n'}; });
}

}  // namespace gatehouse::etcd
