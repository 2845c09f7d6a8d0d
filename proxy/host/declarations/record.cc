#include "proxy/host/declarations/record.h"

#include <algorithm>
#include <string_view>

#include "common/codec/json_writer.h"
#include "common/net/address.h"
#include "proxy/host/declarations/fields.h"

namespace gatehouse::agent {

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

std::string directory_of(const std::string& key) { return key.substr(0, key.rfind('/') + 1); }

InstanceKeys instance_keys(const std::string& plain_key, const Declaration& service,
                           const std::string& address) {
  constexpr size_t kLabelBytes = 63;
  const std::string directory = directory_of(plain_key);
  const auto key_for = [&directory](std::string name) {
    std::ranges::replace(name, '.', '-');
    return directory + host_label(name);
  };
  // If the label is too long, the name is cut rather than the address.
  const std::string suffix = '-' + address.substr(0, kLabelBytes - 2);
  return {directory, plain_key,
          key_for(service.instance.substr(0, kLabelBytes - suffix.size()) + suffix),
          service.owner.empty() ? plain_key : key_for(service.owner)};
}

std::string record_value(const Declaration& service, const std::string& address) {
  codec::JsonWriter json;
  json.begin_object().field("host", address);
  if (service.port != 0) json.field("port", service.port);
  json.field("priority", service.priority)
      .field("weight", service.weight)
      .field("ttl", service.ttl_s);
  if (!service.text.empty()) json.field("text", service.text);
  if (!service.tags.empty()) {
    json.key("tags").begin_array();
    for (const std::string& tag : service.tags) json.value(tag);
    json.end_array();
  }
  if (!service.meta.empty()) {
    json.key("meta").begin_object();
    for (const auto& [key, value] : service.meta) json.field(key, value);
    json.end_object();
  }
  if (service.port != 0) {
    json.field("Addr", net::Address{.host = address, .port = service.port}.to_string());
  }
  if (!service.owner.empty()) json.field("owner", service.owner);
  if (service.keep_s != 0) json.field("keep", service.keep_s);
  return json.end_object().take();
}

}  // namespace gatehouse::agent
