#include "etcd/services/handler.h"

#include <utility>

#include "common/base/prefix.h"
#include "common/rpc/typed.h"
#include "common/web/answer.h"
#include "etcd/gateway/on_behalf.h"
#include "etcd/services/listing.h"
#include "proto/rpc.pb.h"

namespace gatehouse::etcd {
namespace {

constexpr uint64_t kReadTimeoutMs = 4000;

class ClusterServices final : public http::StreamHandler {
 public:
  ClusterServices(http::ServerStream& stream, PasswordTarget& target, ServiceListing listing)
      : stream_(stream), listing_(std::move(listing)), caller_(stream, target, kReadTimeoutMs) {
    read(listing_.record_prefix(), &ClusterServices::on_records);
  }

  void on_body(std::string_view bytes) override { stream_.consumed(bytes.size()); }
  void on_end(const http::Headers&) override {}
  void on_abort(const http::Abort&) override { caller_.cancel(); }

 private:
  void read(const std::string& prefix, void (ClusterServices::*next)(const Status&)) {
    etcdserverpb::RangeRequest request;
    request.set_key(prefix);
    request.set_range_end(prefix_end(prefix));
    request.set_serializable(true);
    caller_.call("/etcdserverpb.KV/Range", rpc::serialize_message(request),
                 [this, next](const rpc::CallResult& result, std::string_view response) {
                   if (!result.status.ok()) return (this->*next)(result.status);
                   etcdserverpb::RangeResponse range;
                   const Status parsed = rpc::parse_message(response, range);
                   for (const auto& pair : range.kvs()) listing_.add(pair.key(), pair.value());
                   (this->*next)(parsed);
                 });
  }

  void on_records(const Status& status) {
    if (!status.ok()) return web::send(stream_, gateway::error_answer(status), web::Cors::none());
    read(listing_.status_prefix(), &ClusterServices::on_statuses);
  }

  void on_statuses(const Status& status) {
    if (!status.ok()) listing_.set_incomplete(status);
    web::send(stream_, {.body = listing_.json() + '\n'}, web::Cors::none());
  }

  http::ServerStream& stream_;
  ServiceListing listing_;
  HttpCaller caller_;
};

}  // namespace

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
  return std::make_unique<ClusterServices>(stream, target,
                                           ServiceListing(std::move(prefix), std::move(filter)));
}

}  // namespace gatehouse::etcd
