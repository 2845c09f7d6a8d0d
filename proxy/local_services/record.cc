#include "proxy/local_services/record.h"

#include <string_view>

#include "common/codec/json_string.h"
#include "common/net/address.h"

namespace gatehouse::local_services {

namespace {

// "/local/cluster" of "cluster.local"
std::string path_of(std::string_view name) {
  std::string path;
  while (!name.empty()) {
    const size_t dot = name.rfind('.');
    const size_t begin = dot == std::string_view::npos ? 0 : dot + 1;
    if (begin < name.size()) path.append("/").append(name.substr(begin));
    name = name.substr(0, dot == std::string_view::npos ? 0 : dot);
  }
  return path;
}

}  // namespace

std::string service_key(const std::string& prefix, const std::string& domain,
                        const std::string& name) {
  return prefix + path_of(domain) + path_of(name) + '/';
}

std::string record_key(const std::string& prefix, const std::string& domain,
                       const Declaration& service) {
  return service_key(prefix, domain, service.name) + service.instance;
}

std::string record_value(const Declaration& service, const std::string& address) {
  std::string json = "{\"host\":";
  codec::append_json_string(json, address);
  const auto add_number = [&](std::string_view name, uint32_t value) {
    json.append(",\"").append(name).append("\":").append(std::to_string(value));
  };
  if (service.port != 0) add_number("port", service.port);
  add_number("priority", service.priority);
  add_number("weight", service.weight);
  add_number("ttl", service.ttl_s);
  if (!service.text.empty()) {
    json += ",\"text\":";
    codec::append_json_string(json, service.text);
  }
  if (!service.tags.empty()) {
    json += ",\"tags\":[";
    for (const std::string& tag : service.tags) {
      if (&tag != &service.tags.front()) json += ',';
      codec::append_json_string(json, tag);
    }
    json += ']';
  }
  if (service.port != 0) {
    json += ",\"Addr\":";
    codec::append_json_string(json,
                              net::Address{.host = address, .port = service.port}.to_string());
  }
  return json + '}';
}

}  // namespace gatehouse::local_services
