#include "proxy/dns/service_list.h"

#include <optional>
#include <utility>
#include <vector>

#include "common/base/prefix.h"
#include "common/codec/json_writer.h"
#include "common/net/address.h"
#include "common/rpc/typed.h"
#include "common/web/answer.h"
#include "etcd/gateway/on_behalf.h"
#include "proto/rpc.pb.h"
#include "proxy/dns/directory.h"

namespace gatehouse::dns {

namespace {

constexpr std::string_view kRangePath = "/etcdserverpb.KV/Range";
constexpr uint64_t kListTimeoutMs = 5000;

class ServiceList final : public http::StreamHandler {
 public:
  ServiceList(http::ServerStream& stream, etcd::PasswordTarget& target, const std::string& prefix,
              const std::string& domain)
      : stream_(stream), prefix_(prefix), caller_(stream, target, kListTimeoutMs) {
    options_.filter.domain = domain;
    for (const auto& [name, value] : web::query_pairs(web::query_of(stream.request()))) {
      if (name == "service" || name == "tag") static_cast<void>(options_.filter.add(name, value));
      if (name == "labels") options_.meta_labels = value == "meta";
    }
    etcdserverpb::RangeRequest request;
    request.set_key(prefix + '/');
    request.set_range_end(prefix_end(prefix + '/'));
    request.set_serializable(true);  // the list is wanted also while the members have no leader
    caller_.call(kRangePath, rpc::serialize_message(request),
                 [this](const rpc::CallResult& result, std::string_view response) {
                   etcdserverpb::RangeResponse range;
                   const Status status =
                       result.status.ok() ? rpc::parse_message(response, range) : result.status;
                   answer(status, range);
                 });
  }

  void on_body(std::string_view bytes) override { stream_.consumed(bytes.size()); }
  void on_end(const http::Headers&) override {}
  void on_abort(const http::Abort&) override { caller_.cancel(); }

 private:
  void answer(const Status& status, const etcdserverpb::RangeResponse& range) {
    if (!status.ok()) return web::send(stream_, gateway::error_answer(status), web::Cors::none());
    web::Answer answer;
    for (const auto& pair : range.kvs()) {
      if (!pair.key().starts_with(prefix_)) continue;
      const std::string item =
          target_item(std::string_view(pair.key()).substr(prefix_.size()), pair.value(), options_);
      if (!item.empty()) answer.body.append(answer.body.empty() ? "[" : ",\n").append(item);
    }
    answer.body += answer.body.empty() ? "[]\n" : "]\n";
    web::send(stream_, answer, web::Cors::none());
  }

  http::ServerStream& stream_;
  const std::string& prefix_;
  ListOptions options_;
  etcd::HttpCaller caller_;
};

}  // namespace

std::string target_item(std::string_view path, std::string_view value, const ListOptions& options) {
  Result<Service> service = parse_service(value);
  if (!service.ok() || !service->has_host() || service->port == 0) return "";
  const std::vector<std::string> tags = std::move(service->tags);
  const net::Address address{.host = service->host_text(), .port = service->port};
  service->target_strip = 0;
  const std::optional<Name> name = Found{*std::move(service), path}.own_name();
  if (!name || !options.filter.matches(name->text(1), {.tags = tags})) return "";
  const std::string label = options.meta_labels ? "__meta_gatehouse_" : "";
  codec::JsonWriter json;
  json.begin_object().key("targets").begin_array().value(address.to_string()).end_array();
  json.key("labels").begin_object();
  json.field(label + "service", name->text(1)).field(label + "name", name->text());
  if (!tags.empty()) {
    std::string joined = ",";
    for (const std::string& each : tags) joined.append(each).append(",");
    json.field("__meta_gatehouse_tags", joined);
  }
  return json.end_object().end_object().take();
}

std::unique_ptr<http::StreamHandler> start_service_list(http::ServerStream& stream,
                                                        etcd::PasswordTarget& target,
                                                        const std::string& prefix,
                                                        const std::string& domain) {
  return std::make_unique<ServiceList>(stream, target, prefix, domain);
}

}  // namespace gatehouse::dns
