#include "etcd/services/listing.h"

#include <algorithm>
#include <optional>

#include "common/base/ascii.h"
#include "common/base/saved_text.h"
#include "common/base/trim.h"
#include "common/codec/json_writer.h"
#include "etcd/transcode/json_cursor.h"

namespace gatehouse::etcd {
namespace {

constexpr char kStatusSuffix[] = "-status";

std::string canonical_name(std::string_view text) { return ascii::lower(trim(text, ".")); }

bool contains(const std::vector<std::string>& list, const std::string& element) {
  return std::find(list.begin(), list.end(), element) != list.end();
}

// Returns a string or a number as text. Skips any other value.
std::string read_scalar(transcode::JsonCursor& cursor) {
  const int next = cursor.peek();
  transcode::JsonString string;
  std::string scratch;
  std::string_view text;
  if (next == '"') {
    if (cursor.read_string(string)) text = string.text(scratch);
  } else if (next >= '0' && next <= '9') {
    cursor.read_number(text);
  } else {
    cursor.skip_value(2);
  }
  return std::string(text);
}

struct RecordFields {
  std::map<std::string, std::string> scalars;  // names in lower case, as SkyDNS ignores it
  std::vector<std::string> tags;
};

std::optional<RecordFields> parse_record(std::string_view value) {
  const std::string json = utf8_of_saved_text(value);
  transcode::JsonCursor cursor(json);
  RecordFields fields;
  transcode::JsonString key;
  std::string scratch;
  cursor.take('{');
  for (bool first = true; !cursor.failed() && cursor.next_member(first, key);) {
    const std::string name = canonical_name(key.text(scratch));
    if (name != "tags" || cursor.peek() != '[') {
      fields.scalars[name] = read_scalar(cursor);
      continue;
    }
    cursor.take('[');
    for (bool first_tag = true; !cursor.failed() && cursor.next_element(first_tag);) {
      fields.tags.push_back(read_scalar(cursor));
    }
  }
  if (cursor.failed() || cursor.peek() != transcode::JsonCursor::kEnd) return std::nullopt;
  return fields;
}

std::string join_host_port(const std::string& host, const std::string& port) {
  if (host.empty() || port.empty() || port == "0") return host;
  return (host.find(':') == std::string::npos ? host : '[' + host + ']') + ':' + port;
}

// Removes the last segment from `path` and returns it.
std::string_view pop_segment(std::string_view& path) {
  const size_t slash = path.rfind('/');
  const std::string_view last = slash == std::string_view::npos ? path : path.substr(slash + 1);
  path = path.substr(0, slash == std::string_view::npos ? 0 : slash);
  return last;
}

void write_fields(codec::JsonWriter& json, const ServiceInstance& instance) {
  json.field("address", instance.address).field("state", instance.state);
  json.field("reason", instance.reason).key("tags").begin_array();
  for (const std::string& tag : instance.tags) json.value(tag);
  json.end_array();
}

}  // namespace

std::string service_status_key(const std::string& prefix, const std::string& record_key,
                               const std::string& owner) {
  return prefix + kStatusSuffix + record_key.substr(prefix.size()) +
         (owner.empty() ? "" : '@' + owner);
}

std::string service_status_value(const ServiceInstance& instance) {
  codec::JsonWriter json;
  write_fields(json.begin_object(), instance);
  return json.end_object().take();
}

Status ServiceFilter::add(std::string_view name, std::string_view value) {
  if (name != "service" && name != "tag" && name != "state") {
    return invalid_argument("unknown parameter " + std::string(name) +
                            "; filter by service, tag or state");
  }
  if (value.empty()) return Status();
  if (name == "service") {
    services.push_back(canonical_name(value));
  } else if (name == "tag") {
    tags.emplace_back(value);
  } else if (value == "healthy" || value == "failing" || value == "drained") {
    states.emplace_back(value);
  } else {
    return invalid_argument("state must be healthy, failing or drained");
  }
  return Status();
}

bool ServiceFilter::matches(std::string_view service, const ServiceInstance& instance) const {
  if (!states.empty() && !contains(states, instance.state)) return false;
  for (const std::string& tag : tags) {
    if (!contains(instance.tags, tag)) return false;
  }
  if (services.empty()) return true;
  const std::string name = canonical_name(service);
  const std::string suffix = '.' + canonical_name(domain);
  const size_t own_bytes = name.ends_with(suffix) ? name.size() - suffix.size() : 0;
  return std::any_of(services.begin(), services.end(), [&](const std::string& wanted) {
    return wanted.size() >= own_bytes && (name + '.').starts_with(wanted + '.');
  });
}

ServiceListing::ServiceListing(std::string prefix, ServiceFilter filter)
    : prefix_(std::move(prefix)), filter_(std::move(filter)) {
  while (prefix_.ends_with('/')) prefix_.pop_back();
}

std::string ServiceListing::status_prefix() const { return prefix_ + kStatusSuffix + '/'; }

void ServiceListing::add(std::string_view key, std::string_view value) {
  const bool live = key.starts_with(record_prefix());
  std::optional<RecordFields> record = parse_record(value);
  if (!record || (!live && !key.starts_with(status_prefix()))) return;
  key = trim(key.substr((live ? record_prefix() : status_prefix()).size()), "/");
  const std::string name(pop_segment(key));
  std::string service;
  while (!key.empty()) service.append(service.empty() ? "" : ".").append(pop_segment(key));

  std::map<std::string, std::string>& fields = record->scalars;
  if (live && !fields["host"].empty()) {
    instances_[{service, name, fields["owner"]}] = {join_host_port(fields["host"], fields["port"]),
                                                    "healthy", "", record->tags};
  } else if (!live && !fields["state"].empty() && fields["state"] != "healthy") {
    const size_t at = name.find('@');
    instances_.try_emplace(
        {service, name.substr(0, at), at == std::string::npos ? "" : name.substr(at + 1)},
        ServiceInstance{fields["address"], fields["state"], fields["reason"], record->tags});
  }
}

void ServiceListing::set_incomplete(const Status& why) {
  warning_ = "failing and drained instances are not listed: cannot read the prefix " +
             status_prefix() + ": " + why.message();
}

std::string ServiceListing::json() const {
  codec::JsonWriter json;
  json.begin_object().key("instances").begin_array();
  for (const auto& [id, instance] : instances_) {
    const auto& [service, name, owner] = id;
    if (!filter_.matches(service, instance)) continue;
    json.begin_object().field("service", service).field("instance", name);
    write_fields(json, instance);
    json.end_object();
  }
  json.end_array();
  if (!warning_.empty()) json.field("warning", warning_);
  return json.end_object().take();
}

}  // namespace gatehouse::etcd
