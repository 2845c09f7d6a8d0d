#include "etcd/services/records.h"

#include <chrono>
#include <utility>

#include "common/base/ascii.h"
#include "common/base/trim.h"
#include "common/codec/json_writer.h"
#include "common/codec/rfc3339.h"
#include "etcd/services/live_record.h"

namespace gatehouse::etcd {
namespace {

using codec::JsonValue;

constexpr std::string_view kMarkerSuffix = "#keep";

std::string join_host_port(const std::string& host, uint16_t port) {
  if (port == 0) return host;
  return (host.find(':') == std::string::npos ? host : '[' + host + ']') + ':' +
         std::to_string(port);
}

// Null if it is not a JSON object.
JsonValue record_object(std::string_view value) {
  const Result<JsonValue> object = JsonValue::parse_object(std::string(value));
  return object.ok() ? *object : JsonValue();
}

ServiceInstance read_instance(const JsonValue& object) {
  ServiceInstance instance{.address = object["address"].text(),
                           .state = object["state"].text(),
                           .reason = object["reason"].text(),
                           .tags = object["tags"].texts(),
                           .meta = read_meta(object["meta"]),
                           .since = object["since"].text()};
  for (const JsonValue& check : object["checks"].elements()) {
    instance.checks.push_back(
        {check["name"].text(), check["state"].text(), check["reason"].text()});
  }
  return instance;
}

// Removes the last segment from `path` and returns it.
std::string_view pop_segment(std::string_view& path) {
  const size_t slash = path.rfind('/');
  const std::string_view last = slash == std::string_view::npos ? path : path.substr(slash + 1);
  path = path.substr(0, slash == std::string_view::npos ? 0 : slash);
  return last;
}

void write_if_set(codec::JsonWriter& json, std::string_view name, const std::string& text) {
  if (!text.empty()) json.field(name, text);
}

void write_collections(codec::JsonWriter& json, const ServiceInstance& instance) {
  json.key("tags").begin_array();
  for (const std::string& tag : instance.tags) json.value(tag);
  json.end_array();
  if (!instance.meta.empty()) {
    json.key("meta").begin_object();
    for (const auto& [name, value] : instance.meta) json.field(name, value);
    json.end_object();
  }
  if (instance.checks.empty()) return;
  json.key("checks").begin_array();
  for (const ServiceCheck& check : instance.checks) {
    json.begin_object().field("name", check.name);
    write_if_set(json, "state", check.state);
    write_if_set(json, "reason", check.reason);
    json.end_object();
  }
  json.end_array();
}

}  // namespace

void HostRecord::drop_drained() {
  remove_instances([](const auto& each) { return each.second.state == "drained"; });
  std::erase_if(instances, [](const auto& each) { return each.second.state == "refused"; });
  if (drained) group.clear();
}

ServiceKeys::ServiceKeys(std::string dns_prefix) : prefix_(std::move(dns_prefix)) {
  while (prefix_.ends_with('/')) prefix_.pop_back();
}

std::string ServiceKeys::path(const std::string& record_key, const std::string& owner) const {
  return record_key.substr(prefix_.size() + 1) + (owner.empty() ? "" : '@' + owner);
}

std::string ServiceKeys::record_key(const std::string& path) const {
  return records() + path.substr(0, path.find('@'));
}

std::string ServiceKeys::status_of(std::string_view record_key) const {
  return statuses().append(record_key.substr(prefix_.size() + 1));
}

std::string ServiceKeys::drain_key(const HostRecord& host) const {
  const std::string group = host.group.empty() ? "" : host.group + ':';
  return drains() + group + ascii::lower(host.host_name) + '/' + host.address;
}

std::string ServiceKeys::marker_key(std::string_view record_key) const {
  return status_of(record_key).append(kMarkerSuffix);
}

std::string ServiceKeys::record_of_marker(std::string_view key) const {
  if (!key.ends_with(kMarkerSuffix) || !key.starts_with(statuses())) return "";
  key.remove_suffix(kMarkerSuffix.size());
  return records().append(key.substr(statuses().size()));
}

InstanceId InstanceId::of_record(std::string_view key, std::string owner) {
  key = trim(key, "/");
  InstanceId id{.instance = std::string(pop_segment(key)), .owner = std::move(owner)};
  while (!key.empty()) id.service.append(id.service.empty() ? "" : ".").append(pop_segment(key));
  return id;
}

InstanceId InstanceId::of_path(std::string_view path) {
  InstanceId id = of_record(path, "");
  if (const size_t at = id.instance.find('@'); at != std::string::npos) {
    id.owner = id.instance.substr(at + 1);
    id.instance.resize(at);
  }
  return id;
}

std::optional<ServiceInstance> parse_live_record(std::string_view value) {
  LiveRecord record;
  const Status status = read_live_record(value, record);
  if (record.host.empty()) return std::nullopt;
  return ServiceInstance{
      .address = join_host_port(record.host, record.port),
      .state = status.ok() ? "healthy" : "failing",
      .reason = status.ok() ? "" : "DNS cannot serve this record: " + status.message(),
      .tags = std::move(record.tags),
      .meta = std::move(record.meta),
      .owner = std::move(record.owner)};
}

std::optional<ServiceInstance> parse_status_record(std::string_view value) {
  if (value.size() > 2 * LiveRecord::kMaxBytes) return std::nullopt;  // it also has the checks
  ServiceInstance status = read_instance(record_object(value));
  if (status.state.empty() || status.state == "healthy") return std::nullopt;
  return status;
}

std::optional<HostRecord> parse_host_record(std::string_view key, std::string_view value) {
  const std::string_view id = key.substr(key.rfind('/') + 1);
  const size_t colon = id.find(':');
  const JsonValue object = record_object(value);
  HostRecord host{.host_name = object["host_name"].text(),
                  .retention_s = object["retention"].integer(),
                  .lost_at = object["lost_at"].text(),
                  .group = std::string(id.substr(0, colon == id.npos ? 0 : colon)),
                  .address = object["address"].text(),
                  .release = object["release"].text(),
                  .metrics_url = object["metrics_url"].text(),
                  .certificate_expiry_s = object["certificate_expiry"].integer(),
                  .drained = object["drained"].is_true(),
                  .obeys_remote_drain = object["remote_drain"].is_true()};
  if (host.retention_s <= 0 || host.retention_s > INT32_MAX) return std::nullopt;
  object["instances"].visit_members([&](std::string_view path, const JsonValue& instance) {
    host.instances[std::string(path)] = read_instance(instance);
  });
  return host;
}

std::string utc_now() {
  return codec::format_rfc3339<std::chrono::seconds>(std::chrono::system_clock::now());
}

std::string service_status_value(const ServiceInstance& instance) {
  codec::JsonWriter json;
  write_instance_fields(json.begin_object(), instance);
  return json.end_object().take();
}

std::string host_record_value(const HostRecord& host) {
  codec::JsonWriter json;
  json.begin_object().field("host_name", host.host_name).field("retention", host.retention_s);
  write_if_set(json, "lost_at", host.lost_at);
  write_if_set(json, "group", host.group);
  write_if_set(json, "address", host.address);
  write_if_set(json, "release", host.release);
  write_if_set(json, "metrics_url", host.metrics_url);
  if (host.certificate_expiry_s != 0) json.field("certificate_expiry", host.certificate_expiry_s);
  if (host.drained) json.field("drained", true);
  if (host.obeys_remote_drain) json.field("remote_drain", true);
  json.key("instances").begin_object();
  for (const auto& [path, instance] : host.instances) {
    write_collections(json.key(path).begin_object().field("address", instance.address), instance);
    write_if_set(json, "state", instance.state);
    json.end_object();
  }
  return json.end_object().end_object().take();
}

void write_instance_fields(codec::JsonWriter& json, const ServiceInstance& instance) {
  json.field("address", instance.address).field("state", instance.state);
  write_collections(json.field("reason", instance.reason), instance);
  write_if_set(json, "host_name", instance.host_name);
  write_if_set(json, "lost_at", instance.lost_at);
  write_if_set(json, "since", instance.since);
}

}  // namespace gatehouse::etcd
