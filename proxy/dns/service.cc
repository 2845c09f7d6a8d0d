#include "proxy/dns/service.h"

#include <arpa/inet.h>
#include <netinet/in.h>

#include <utility>

#include "common/base/ascii.h"
#include "common/base/saved_text.h"
#include "etcd/transcode/json_cursor.h"

namespace gatehouse::dns {

namespace {

using transcode::JsonCursor;
using transcode::JsonString;

constexpr uint32_t kMaxTtlS = INT32_MAX;  // RFC 2181, section 8

// Reads the value of one field; false when it is not what the field has, which the cursor tells.
class Field {
 public:
  Field(JsonCursor& cursor, std::string_view name) : cursor_(cursor), name_(name) {}

  bool text(std::string& to) {
    if (cursor_.peek() != '"') return cursor_.fail(name_ + " is no text");
    JsonString string;
    std::string scratch;
    if (!cursor_.read_string(string)) return false;
    to = string.text(scratch);
    return true;
  }

  // Zero is as good as missing: what Go leaves out.
  template <typename T>
  bool number(uint64_t max, T& to) {
    JsonString quoted;
    std::string_view digits;
    const bool read =
        cursor_.peek() == '"' ? cursor_.read_string(quoted) : cursor_.read_number(digits);
    if (!read) return false;
    if (digits.empty()) digits = quoted.raw;
    const auto value = ascii::parse_integer<uint64_t>(digits);
    if (!value || *value > max) {
      return cursor_.fail(name_ + " must be a number from 0 to " + std::to_string(max));
    }
    if (*value != 0) to = static_cast<T>(*value);
    return true;
  }

  // SkyDNS knows no such field, so what else there may be in it is no mistake.
  bool texts(std::vector<std::string>& to) {
    if (cursor_.peek() != '[') return cursor_.skip_value(1);
    bool first = true;
    cursor_.take('[');
    while (cursor_.next_element(first)) {
      const bool is_text = cursor_.peek() == '"';
      if (is_text ? !text(to.emplace_back()) : !cursor_.skip_value(2)) return false;
    }
    return !cursor_.failed();
  }

  // As with texts(), values of other types are ignored.
  bool pairs(std::map<std::string, std::string>& to) {
    if (cursor_.peek() != '{') return cursor_.skip_value(1);
    JsonString key;
    std::string scratch;
    cursor_.take('{');
    for (bool first = true; cursor_.next_member(first, key);) {
      const bool is_text = cursor_.peek() == '"';
      if (is_text ? !text(to[std::string(key.text(scratch))]) : !cursor_.skip_value(2)) break;
    }
    return !cursor_.failed();
  }

  bool boolean(bool& to) {
    to = cursor_.peek() == 't';
    return cursor_.read_literal(to ? "true" : "false");
  }

 private:
  JsonCursor& cursor_;
  const std::string name_;
};

bool read_field(JsonCursor& cursor, const std::string& name, std::string& host, Service& service) {
  if (cursor.peek() == 'n') return cursor.read_literal("null");
  Field field(cursor, name);
  if (name == "host") return field.text(host);
  if (name == "port") return field.number(UINT16_MAX, service.port);
  if (name == "priority") return field.number(UINT16_MAX, service.priority);
  if (name == "weight") return field.number(UINT16_MAX, service.weight);
  if (name == "text") return field.text(service.text);
  if (name == "ttl") return field.number(kMaxTtlS, service.ttl_s);
  if (name == "group") return field.text(service.group);
  if (name == "mail") return field.boolean(service.mail);
  if (name == "targetstrip") return field.number(Name::kMaxBytes, service.target_strip);
  if (name == "tags") return field.texts(service.tags);
  if (name == "meta") return field.pairs(service.meta);
  return cursor.skip_value(1);
}

Status set_host(const std::string& host, Service& service) {
  if (host.empty()) return Status();
  char address[sizeof(in6_addr)];
  if (inet_pton(AF_INET, host.c_str(), address) == 1) {
    service.address.assign(address, sizeof(in_addr));
  } else if (inet_pton(AF_INET6, host.c_str(), address) == 1) {
    service.address.assign(address, sizeof(in6_addr));
  } else {
    service.name = Name::parse(host);
    if (!service.name) return invalid_argument("host is neither an IP address nor a name");
  }
  return Status();
}

}  // namespace

std::string Service::host_text() const {
  if (name) return name->text();
  char digits[INET6_ADDRSTRLEN] = {};
  const int family = address.size() == sizeof(in_addr) ? AF_INET : AF_INET6;
  inet_ntop(family, address.data(), digits, sizeof(digits));
  return digits;
}

Result<Service> parse_service(std::string_view value) {
  const std::string json = utf8_of_saved_text(value);
  JsonCursor cursor(json);
  Service service;
  std::string host;
  bool first = true;
  JsonString name;
  std::string scratch;
  if (cursor.take('{')) {
    while (cursor.next_member(first, name) &&
           read_field(cursor, fold(name.text(scratch)), host, service)) {
    }
    if (!cursor.failed() && cursor.peek() != JsonCursor::kEnd) {
      cursor.fail("unexpected data after the object");
    }
  }
  GATEHOUSE_RETURN_IF_ERROR(cursor.status());
  GATEHOUSE_RETURN_IF_ERROR(set_host(host, service));
  return service;
}

}  // namespace gatehouse::dns
