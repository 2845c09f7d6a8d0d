#include "proxy/local_services/declaration.h"

#include <arpa/inet.h>

#include <algorithm>
#include <set>
#include <utility>

#include "common/base/duration.h"
#include "common/config/config.h"
#include "common/env/whole_file.h"
#include "common/net/address.h"
#include "proxy/dns/name.h"

namespace gatehouse::local_services {

namespace {

using config::Settings;
using config::Type;
using config::Value;

constexpr size_t kMaxTextBytes = 255;  // of one string of a TXT record

Status needs_root(const std::string& what) {
  return Status(StatusCode::kPermissionDenied,
                what + " is taken only from a file that root owns and nobody else may write to");
}

Status service_name(const Value& value) { return check_service_name(std::get<std::string>(value)); }

Status instance_name(const Value& value) { return check_label(std::get<std::string>(value)); }

Status host(const Value& value) { return check_host(std::get<std::string>(value)); }

Status path(const Value& value) {
  const std::string& text = std::get<std::string>(value);
  const bool fits = text.starts_with('/') && std::all_of(text.begin(), text.end(), [](char c) {
                      return c > ' ' && c < '\x7f';
                    });
  if (fits) return Status();
  return invalid_argument("must be a path that begins with '/', without spaces");
}

Status short_text(const Value& value) {
  if (std::get<std::string>(value).size() <= kMaxTextBytes) return Status();
  return invalid_argument("is longer than " + std::to_string(kMaxTextBytes) + " bytes");
}

template <uint64_t kMin, uint64_t kMax>
Status number(const Value& value) {
  const uint64_t given = std::get<uint64_t>(value);
  if (given >= kMin && given <= kMax) return Status();
  return invalid_argument("must be from " + std::to_string(kMin) + " to " + std::to_string(kMax));
}

// Of "30" or "30s"; 0 if it is invalid.
uint32_t ttl_seconds(const std::string& text) {
  const bool bare = text.find_first_not_of("0123456789") == std::string::npos;
  const Result<std::chrono::nanoseconds> given = parse_duration(bare ? text + 's' : text);
  if (!given.ok() || *given < std::chrono::seconds(1) || *given > std::chrono::hours(24)) return 0;
  return static_cast<uint32_t>(std::chrono::floor<std::chrono::seconds>(*given).count());
}

Status ttl(const Value& value) {
  if (ttl_seconds(std::get<std::string>(value)) != 0) return Status();
  return invalid_argument("must be from 1 to 86400 seconds, as a number or a duration such as 30s");
}

std::vector<config::Option> service_fields() {
  return {
      {.name = "name", .type = Type::kString, .validate = service_name},
      {.name = "instance", .type = Type::kString, .validate = instance_name},
      {.name = "address", .type = Type::kString, .validate = host},
      {.name = "port", .type = Type::kUint32, .validate = number<1, UINT16_MAX>},
      {.name = "priority",
       .type = Type::kUint32,
       .default_text = "10",
       .validate = number<1, UINT16_MAX>},
      {.name = "weight",
       .type = Type::kUint32,
       .default_text = "100",
       .validate = number<1, UINT16_MAX>},
      {.name = "ttl", .type = Type::kString, .default_text = "5", .validate = ttl},
      {.name = "text", .type = Type::kString, .validate = short_text},
      {.name = "tags", .type = Type::kList},
      {.name = "check",
       .type = Type::kEnum,
       .default_text = "tcp",
       .choices = {"tcp", "http", "grpc", "none"}},
      {.name = "check.http", .type = Type::kString, .validate = path},
      {.name = "check.grpc", .type = Type::kString, .validate = short_text},
      {.name = "check.exec", .type = Type::kList, .validate = check_command},
      {.name = "check.interval",
       .type = Type::kDuration,
       .default_text = "2s",
       .validate = check_pause},
      {.name = "check.timeout",
       .type = Type::kDuration,
       .default_text = "2s",
       .validate = check_pause},
      {.name = "check.rise",
       .type = Type::kUint32,
       .default_text = "2",
       .validate = number<1, 100>},
      {.name = "check.fall",
       .type = Type::kUint32,
       .default_text = "3",
       .validate = number<1, 100>},
  };
}

CheckOptions check_of(const Settings& entry) {
  CheckOptions check;
  const std::string& kind = entry.string("check");
  if (entry.is_set("check.http") || kind == "http") {
    check.kind = CheckOptions::Kind::kHttp;
    check.path = entry.is_set("check.http") ? entry.string("check.http") : "/";
  } else if (entry.is_set("check.grpc") || kind == "grpc") {
    check.kind = CheckOptions::Kind::kGrpc;
    check.path = entry.string("check.grpc");
  } else if (entry.is_set("check.exec")) {
    check.kind = CheckOptions::Kind::kExec;
    check.command = entry.list("check.exec");
  } else if (kind == "none") {
    check.kind = CheckOptions::Kind::kNone;
  }
  check.interval_ms = whole_ms(entry.duration("check.interval"));
  check.timeout_ms = whole_ms(entry.duration("check.timeout"));
  check.rise = entry.uint32("check.rise");
  check.fall = entry.uint32("check.fall");
  return check;
}

Result<Declaration> declaration_of(const Settings& entry, const std::string& host_name,
                                   bool of_root) {
  Declaration service;
  service.name = dns::fold(entry.string("name"));
  if (service.name.empty()) return invalid_argument("an entry without a name");
  service.instance = entry.string("instance");
  if (service.instance.empty()) service.instance = host_name;
  if (service.instance.find('.') != std::string::npos) service.owner = dns::fold(host_name);
  service.instance = host_label(service.instance);
  service.address = entry.string("address");
  service.port = static_cast<uint16_t>(entry.uint32("port"));
  service.priority = entry.uint32("priority");
  service.weight = entry.uint32("weight");
  service.ttl_s = ttl_seconds(entry.string("ttl"));
  service.text = entry.string("text");
  service.tags = entry.list("tags");
  service.check = check_of(entry);
  if (entry.is_set("check.http") + entry.is_set("check.grpc") + entry.is_set("check.exec") > 1) {
    return invalid_argument(service.name + " may have one check: http, grpc or exec");
  }
  if (service.check.kind == CheckOptions::Kind::kExec) {
    if (!of_root) return needs_root("a check by exec");
  } else if (service.port == 0 && service.check.kind != CheckOptions::Kind::kNone) {
    return invalid_argument(service.name + " needs a port, or \"check: none\"");
  }
  return service;
}

// Appends what `declare` makes of each entry below the key, with its place, or else a mistake.
template <typename Entry, typename Declare>
void take_entries(const config::Listed& listed, const std::string& path, const char* key,
                  Declare declare, std::vector<Entry>& entries,
                  std::vector<std::string>& mistakes) {
  // What is wrong with the file as a whole comes once for each key.
  const std::set<std::string> known(mistakes.begin(), mistakes.end());
  for (const std::string& mistake : listed.mistakes) {
    if (!known.contains(mistake)) mistakes.push_back(mistake);
  }
  for (const Settings& entry : listed.items) {
    std::string place = entry.first_line();
    if (place.empty()) place = path;
    auto declared = declare(entry);
    if (declared.ok()) {
      entries.push_back({*std::move(declared), std::move(place)});
    } else {
      mistakes.push_back(declared.status().with_context(key).with_context(place).message());
    }
  }
}

}  // namespace

Status check_host(const std::string& text) {
  in6_addr address;
  const bool ipv6 = inet_pton(AF_INET6, text.c_str(), &address) == 1;
  if (text == "0.0.0.0" || (ipv6 && IN6_IS_ADDR_UNSPECIFIED(&address))) {
    return invalid_argument(
        "must be an address that clients can connect to, not a wildcard; omit it to use this "
        "host's");
  }
  if (ipv6) return Status();
  const Result<net::Address> parsed = net::parse_address(text + ":1");
  const bool fits = parsed.ok() && parsed->kind == net::Address::Kind::kTcp &&
                    parsed->security == net::Address::Security::kUnstated && parsed->host == text &&
                    !text.empty();
  if (fits) return Status();
  return invalid_argument("must be an IP address or a host name, without a port");
}

Result<Declaration> parse_declaration(const std::string& source, const std::string& text,
                                      const std::string& host_name) {
  const Result<Settings> entry = config::load_text({.options = service_fields()}, source, text);
  if (!entry.ok()) return entry.status();
  return declaration_of(*entry, host_name, /*of_root=*/false);
}

Result<DeclaredFile> read_declarations(const std::string& path, const std::string& host_name,
                                       bool has_options) {
  const Result<env::WholeFile> read = env::read_whole_file(path, config::kMaxConfigFileBytes);
  if (!read.ok()) return read.status();
  const Result<config::Listed> services = config::load_items(
      {.items = {.key = "services", .options = service_fields()}, .keys_of_others = {"templates"}},
      path, read->bytes);
  if (!services.ok()) return services.status();
  const Result<config::Listed> templates = config::load_items(
      {.items = {.key = "templates", .options = template_fields()}}, path, read->bytes);
  if (!templates.ok()) return templates.status();

  const auto service = [&](const Settings& entry) {
    return declaration_of(entry, host_name, read->only_root_writes);
  };
  const auto rendered = [&](const Settings& entry) {
    return read->only_root_writes ? template_of(entry) : needs_root("a template");
  };
  DeclaredFile file;
  take_entries(*services, path, "services", service, file.entries, file.mistakes);
  take_entries(*templates, path, "templates", rendered, file.templates, file.mistakes);
  if (!has_options) {
    for (const std::string& place : services->unknown_keys) {
      file.mistakes.push_back(place + ": unknown key; services stand below \"services:\"");
    }
  }
  return file;
}

}  // namespace gatehouse::local_services
