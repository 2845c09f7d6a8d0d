#include "etcd/services/records.h"

#include <utility>

#include "common/base/ascii.h"
#include "common/base/saved_text.h"
#include "common/base/trim.h"
#include "common/codec/json_writer.h"
#include "etcd/transcode/json_cursor.h"

namespace gatehouse::etcd {
namespace {

// Any client can write records, so a value of an unexpected type is skipped.
class RecordReader {
 public:
  explicit RecordReader(std::string_view value) : json_(utf8_of_saved_text(value)) {}

  // A string or a number, as text.
  std::string scalar() {
    const int next = cursor_.peek();
    transcode::JsonString string;
    std::string scratch;
    std::string_view text;
    if (next == '"') {
      if (cursor_.read_string(string)) text = string.text(scratch);
    } else if (next >= '0' && next <= '9') {
      cursor_.read_number(text);
    } else {
      skip();
    }
    return std::string(text);
  }

  // `read` is given each member's name, and must consume its value.
  template <typename Read>
  void object(Read read) {
    if (cursor_.peek() != '{') return skip();
    cursor_.take('{');
    transcode::JsonString name;
    std::string scratch;
    for (bool first = true; !cursor_.failed() && cursor_.next_member(first, name);) {
      read(std::string(name.text(scratch)));
    }
  }

  template <typename Read>
  void array(Read read) {
    if (cursor_.peek() != '[') return skip();
    cursor_.take('[');
    for (bool first = true; !cursor_.failed() && cursor_.next_element(first);) read();
  }

  std::map<std::string, std::string> scalars() {
    std::map<std::string, std::string> all;
    object([&](const std::string& name) { all[name] = scalar(); });
    return all;
  }

  bool complete() { return !cursor_.failed() && cursor_.peek() == transcode::JsonCursor::kEnd; }

 private:
  void skip() { cursor_.skip_value(2); }

  const std::string json_;
  transcode::JsonCursor cursor_{json_};
};

std::string join_host_port(const std::string& host, const std::string& port) {
  if (host.empty() || port.empty() || port == "0") return host;
  return (host.find(':') == std::string::npos ? host : '[' + host + ']') + ':' + port;
}

ServiceInstance read_instance(RecordReader& reader, bool live) {
  ServiceInstance instance;
  std::map<std::string, std::string> fields;
  reader.object([&](const std::string& given) {
    const std::string name = ascii::lower(given);  // SkyDNS ignores case
    if (name == "tags") {
      reader.array([&] { instance.tags.push_back(reader.scalar()); });
    } else if (name == "meta") {
      instance.meta = reader.scalars();
    } else if (name == "checks" && !live) {
      reader.array([&] {
        auto check = reader.scalars();
        instance.checks.push_back({check["name"], check["state"], check["reason"]});
      });
    } else {
      fields[name] = reader.scalar();
    }
  });
  instance.address = live ? join_host_port(fields["host"], fields["port"]) : fields["address"];
  instance.state = live ? "healthy" : fields["state"];
  instance.reason = live ? "" : fields["reason"];
  instance.owner = fields["owner"];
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

ServiceKeys::ServiceKeys(std::string dns_prefix) : prefix_(std::move(dns_prefix)) {
  while (prefix_.ends_with('/')) prefix_.pop_back();
}

std::string ServiceKeys::path(const std::string& record_key, const std::string& owner) const {
  return record_key.substr(prefix_.size() + 1) + (owner.empty() ? "" : '@' + owner);
}

std::string ServiceKeys::record_key(const std::string& path) const {
  return records() + path.substr(0, path.find('@'));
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
  RecordReader reader(value);
  ServiceInstance instance = read_instance(reader, /*live=*/true);
  if (!reader.complete() || instance.address.empty()) return std::nullopt;
  return instance;
}

std::optional<ServiceInstance> parse_status_record(std::string_view value) {
  RecordReader reader(value);
  ServiceInstance status = read_instance(reader, /*live=*/false);
  if (!reader.complete() || status.state.empty() || status.state == "healthy") return std::nullopt;
  return status;
}

std::optional<HostRecord> parse_host_record(std::string_view value) {
  RecordReader reader(value);
  HostRecord host;
  std::map<std::string, std::string> fields;
  reader.object([&](const std::string& name) {
    if (name == "instances") {
      reader.object([&](const std::string& path) {
        host.instances[path] = read_instance(reader, /*live=*/false);
      });
    } else {
      fields[name] = reader.scalar();
    }
  });
  host.host_name = fields["host_name"];
  host.lost_at = fields["lost_at"];
  host.retention_s = ascii::parse_integer<int32_t>(fields["retention"]).value_or(0);
  if (!reader.complete() || host.retention_s <= 0) return std::nullopt;
  return host;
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
  json.key("instances").begin_object();
  for (const auto& [path, instance] : host.instances) {
    write_collections(json.key(path).begin_object().field("address", instance.address), instance);
    json.end_object();
  }
  return json.end_object().end_object().take();
}

void write_instance_fields(codec::JsonWriter& json, const ServiceInstance& instance) {
  json.field("address", instance.address).field("state", instance.state);
  write_collections(json.field("reason", instance.reason), instance);
  write_if_set(json, "host_name", instance.host_name);
  write_if_set(json, "lost_at", instance.lost_at);
}

}  // namespace gatehouse::etcd
