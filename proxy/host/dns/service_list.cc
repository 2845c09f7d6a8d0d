#include "proxy/host/dns/service_list.h"

#include <algorithm>
#include <cctype>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "common/codec/json_writer.h"
#include "common/net/address.h"
#include "common/web/answer.h"
#include "etcd/gateway/on_behalf.h"
#include "proto/rpc.pb.h"
#include "proxy/host/dns/directory.h"

namespace gatehouse::dns {

namespace {

Result<ListOptions> list_options(const http::RequestHead& head, const std::string& domain) {
  ListOptions options{.filter = {.domain = domain}};
  for (const auto& [name, value] : web::query_pairs(web::query_of(head))) {
    if (name == "labels") {
      if (!value.empty() && value != "meta") return invalid_argument("labels must be meta");
      options.meta_labels = !value.empty();
    } else if (!name.empty() && name != "_") {  // the usual cache buster
      GATEHOUSE_RETURN_IF_ERROR(options.filter.add(name, value));
    }
  }
  return options;
}

std::string item_of(const std::string& service, const std::string& name,
                    const etcd::ServiceInstance& instance, bool meta_labels) {
  const std::string meta = "__meta_gatehouse_";
  const std::string label = meta_labels ? meta : "";
  codec::JsonWriter json;
  json.begin_object().key("targets").begin_array().value(instance.address).end_array();
  json.key("labels").begin_object().field(label + "service", service).field(label + "name", name);
  if (!instance.tags.empty()) {
    std::string joined = ",";
    for (const std::string& each : instance.tags) joined.append(each).append(",");
    json.field(meta + "tags", joined);
  }
  if (!instance.state.empty()) json.field(meta + "state", instance.state);
  if (!instance.host_name.empty()) json.field(meta + "host", instance.host_name);
  // Prometheus rejects the whole list for one invalid label name, and any client can write records.
  std::map<std::string, std::string> labels;
  for (const auto& [key, value] : instance.meta) {
    std::string valid = meta + "meta_";
    for (const char c : key) valid += std::isalnum(static_cast<unsigned char>(c)) != 0 ? c : '_';
    labels[valid] = value;
  }
  for (const auto& [key, value] : labels) json.field(key, value);
  return json.end_object().end_object().take();
}

web::Answer answer_of(const std::vector<std::string>& items) {
  web::Answer answer{.body = "["};
  for (const std::string& item : items) {
    if (!item.empty()) answer.body.append(answer.body.size() == 1 ? "" : ",\n").append(item);
  }
  answer.body += "]\n";
  return answer;
}

web::Answer targets_by_state(const etcd::ServiceListing& listing, const ListOptions& options) {
  // After an error Prometheus keeps its targets. A partial list would end their series.
  if (!listing.incomplete().ok()) return gateway::error_answer(listing.incomplete());
  std::vector<std::string> items;
  const auto instances = listing.instances();
  // Another host may have taken a lost one's address, and must be scraped only once.
  std::map<std::string, std::string> host_at;
  for (const auto& [id, instance] : instances) {
    if (instance.state != "lost") host_at[instance.address] = instance.host_name;
  }
  for (const auto& [id, instance] : instances) {
    const std::string& host =
        host_at.try_emplace(instance.address, instance.host_name).first->second;
    if (instance.state == "lost" && host != instance.host_name) continue;
    const bool has_port = instance.address.starts_with('[') ||
                          std::count(instance.address.begin(), instance.address.end(), ':') == 1;
    if (!has_port) continue;
    items.push_back(
        item_of(id.service, id.instance + '.' + id.service, instance, options.meta_labels));
  }
  return answer_of(items);
}

// The instances that DNS answers with.
class HealthyTargets final : public etcd::ListingJob {
 public:
  HealthyTargets(std::string prefix, ListOptions options)
      : prefix_(std::move(prefix)), options_(std::move(options)) {}

  etcd::Reads next_reads() const override {
    return complete_ ? etcd::Reads() : options_.filter.reads_below(prefix_ + '/');
  }

  Status take(const Status& read, const etcd::Ranges& responses) override {
    complete_ = true;
    for (const etcdserverpb::RangeResponse& range : responses) {
      for (const mvccpb::KeyValue& pair : range.kvs()) {
        if (!pair.key().starts_with(prefix_)) continue;
        items_.push_back(target_item(std::string_view(pair.key()).substr(prefix_.size()),
                                     pair.value(), options_));
      }
    }
    return read;
  }

  web::Answer answer() const override { return answer_of(items_); }

 private:
  const std::string prefix_;
  const ListOptions options_;
  std::vector<std::string> items_;
  bool complete_ = false;
};

}  // namespace

std::string target_item(std::string_view path, std::string_view value, const ListOptions& options) {
  Result<Service> service = parse_service(value);
  if (!service.ok() || !service->has_host() || service->port == 0) return "";
  const net::Address address{.host = service->host_text(), .port = service->port};
  const etcd::ServiceInstance instance{
      .address = address.to_string(), .tags = service->tags, .meta = service->meta};
  service->target_strip = 0;
  const std::optional<Name> name = Found{*std::move(service), path}.own_name();
  if (!name || !options.filter.matches(name->text(1), instance)) return "";
  return item_of(name->text(1), name->text(), instance, options.meta_labels);
}

std::unique_ptr<http::StreamHandler> start_service_list(http::ServerStream& stream,
                                                        etcd::ListingSource source,
                                                        const std::string& prefix,
                                                        const std::string& domain) {
  Result<ListOptions> options = list_options(stream.request(), domain);
  if (!options.ok()) {
    return web::answer_now(stream, gateway::error_answer(options.status()), web::Cors::none());
  }
  std::vector<std::string>& states = options->filter.states;
  if (states == std::vector<std::string>{"healthy"}) states.clear();
  if (states.empty()) {
    return etcd::start_listing(stream, source, std::make_unique<HealthyTargets>(prefix, *options));
  }
  const auto format = [asked = *options](const etcd::ServiceListing& listing) {
    return targets_by_state(listing, asked);
  };
  return etcd::start_listing(stream, source,
                             etcd::make_listing_job({prefix, options->filter}, format));
}

}  // namespace gatehouse::dns
