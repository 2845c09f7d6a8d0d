#include "etcd/services/live_record.h"

#include <algorithm>
#include <optional>

#include "common/base/ascii.h"
#include "common/base/trim.h"
#include "common/net/address.h"

namespace gatehouse::etcd {
namespace {

using codec::JsonValue;

// The limits of RFC 1035, which the text of an IP address also meets.
bool fits_dns(std::string_view host) {
  if (host.ends_with('.')) host.remove_suffix(1);
  for (size_t begin = 0; !host.empty() && begin <= host.size();) {
    const size_t end = std::min(host.find('.', begin), host.size());
    if (end == begin || end - begin > 63) return false;
    begin = end + 1;
  }
  return host.size() <= 253;
}

// As load balancers write one. Other slashes occur in names (RFC 2317).
bool is_socket_path(std::string_view host) {
  return host.starts_with('/') || host.starts_with("unix:") || host.find('@') != host.npos;
}

Status read_record_field(std::string_view name, const JsonValue& value, LiveRecord& record) {
  const auto text = [&](std::string& to) {
    to = value.text();
    return value.is_string() ? Status() : invalid_argument(std::string(name) + " must be a string");
  };
  const auto number = [&]<typename T>(uint64_t max, T& to) {
    const auto parsed = ascii::parse_integer<uint64_t>(value.text());
    if (!parsed || *parsed > max) {
      return invalid_argument(std::string(name) + " must be a number from 0 to " +
                              std::to_string(max));
    }
    if (*parsed != 0) to = static_cast<T>(*parsed);
    return Status();
  };
  if (name == "host") return text(record.host);
  if (name == "port") return number(UINT16_MAX, record.port);
  if (name == "priority") return number(UINT16_MAX, record.priority);
  if (name == "weight") return number(UINT16_MAX, record.weight);
  if (name == "ttl") return number(INT32_MAX, record.ttl_s);  // RFC 2181, section 8
  if (name == "text") return text(record.text);
  if (name == "group") return text(record.group);
  if (name == "targetstrip") return number(UINT8_MAX, record.target_strip);
  if (name == "mail") {
    record.mail = value.is_true();
    if (!record.mail && !value.is_false()) {
      return invalid_argument("mail: expected a value of true or false");
    }
  }
  // SkyDNS ignores these, so other types are no error.
  if (name == "tags") {
    for (const JsonValue& tag : value.elements()) {
      if (tag.is_string()) record.tags.push_back(tag.text());
    }
  }
  if (name == "meta") record.meta = read_meta(value);
  if (name == "owner") record.owner = value.text();
  if (name == "keep") {
    record.keep_s =
        static_cast<uint32_t>(std::clamp<int64_t>(value.integer(), 0, LiveRecord::kMaxKeepS));
  }
  return Status();
}

bool read_host_and_port(std::string_view text, LiveRecord& record) {
  const Result<net::Address> address = net::parse_address(trim(text, " \r\n"));
  if (!address.ok() || address->host.empty()) return false;
  record.host = address->host;
  record.port = address->port;
  return true;
}

}  // namespace

std::map<std::string, std::string> read_meta(const JsonValue& object) {
  std::map<std::string, std::string> meta;
  object.visit_members([&](std::string_view name, const JsonValue& value) {
    if (value.is_string()) meta[std::string(name)] = value.text();
  });
  return meta;
}

Status read_live_record(std::string_view value, LiveRecord& record) {
  if (value.size() > LiveRecord::kMaxBytes) {
    return invalid_argument("the record is larger than " +
                            std::to_string(LiveRecord::kMaxBytes / 1024) + " KiB");
  }
  Status invalid;
  int usual_fields = 0;
  std::optional<std::string> addr;
  Status parsed =
      JsonValue::visit_object(value, [&](std::string_view name, const JsonValue& field) {
        if (field.is_null()) return;
        if (name == "priority" || name == "weight" || name == "ttl") ++usual_fields;
        if (name == "Addr") addr = field.text();
        const Status status = read_record_field(ascii::lower(name), field, record);
        if (invalid.ok() && !status.ok()) invalid = status;
      });
  record.in_proxys_form = usual_fields == 3 && addr.has_value() == (record.port != 0);
  if (record.tags.size() > LiveRecord::kMaxTags) {
    parsed = invalid_argument("the record has more than " + std::to_string(LiveRecord::kMaxTags) +
                              " tags");
  }
  if (!parsed.ok()) {
    record = {};
    if (!read_host_and_port(value, record)) return parsed;
  } else if (addr && record.host.empty() && !read_host_and_port(*addr, record)) {
    return invalid_argument("Addr must be host:port");
  }
  if (fits_dns(record.host) && !is_socket_path(record.host)) return invalid;
  return invalid_argument("host is neither an IP address nor a name");
}

}  // namespace gatehouse::etcd
