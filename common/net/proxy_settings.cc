#include "common/net/proxy_settings.h"

#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <cstdlib>

#include "common/base/ascii.h"
#include "common/base/text_list.h"
#include "common/base/trim.h"
#include "common/codec/base64.h"
#include "common/codec/percent.h"

namespace gatehouse::net {
namespace {

// An IPv6 address, or an IPv4 address mapped into that space.
using IpBytes = std::array<uint8_t, 16>;

std::optional<IpBytes> ip_bytes(const std::string& text) {
  IpBytes bytes{};
  if (inet_pton(AF_INET6, text.c_str(), bytes.data()) == 1) return bytes;
  bytes = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};
  if (inet_pton(AF_INET, text.c_str(), &bytes[12]) == 1) return bytes;
  return std::nullopt;
}

bool in_network(const IpBytes& ip, const std::string& base, std::string_view length) {
  const std::optional<IpBytes> network = ip_bytes(base);
  const std::optional<uint8_t> stated = ascii::parse_integer<uint8_t>(length);
  if (!network || !stated) return false;
  const size_t bits = *stated + (base.find(':') == std::string::npos ? 96U : 0U);
  if (bits > 8 * ip.size()) return false;
  for (size_t bit = 0; bit < bits; ++bit) {
    if (((ip[bit / 8] ^ (*network)[bit / 8]) & (0x80U >> bit % 8)) != 0) return false;
  }
  return true;
}

// `entry` and `host` are in lower case.
bool matches_entry(std::string entry, const std::string& host, uint16_t port) {
  if (entry == "*") return true;
  const std::optional<IpBytes> ip = ip_bytes(host);
  if (const size_t slash = entry.find('/'); slash != std::string::npos) {
    return ip && in_network(*ip, entry.substr(0, slash), entry.substr(slash + 1));
  }
  if (entry.starts_with("*.")) entry.erase(0, 1);
  if (const Result<Address> with_port = parse_address(entry); with_port.ok()) {
    if (with_port->port != port) return false;
    entry = with_port->host;
  }
  if (ip) return ip == ip_bytes(entry);
  if (entry.empty()) return false;
  return entry.starts_with('.') ? host.ends_with(entry)
                                : host == entry || host.ends_with('.' + entry);
}

constexpr std::string_view kBlanks = " \t\r\n";

std::string either_case(const std::string& name) {
  for (const std::string& spelling : {name, ascii::lower(name)}) {
    const char* const value = std::getenv(spelling.c_str());
    if (value != nullptr && *value != '\0') return value;
  }
  return {};
}

}  // namespace

Result<HttpProxy> parse_proxy_url(std::string_view url) {
  url = trim(url, kBlanks);
  if (const size_t end = url.find("://"); end != std::string_view::npos) {
    if (!ascii::equals_ignoring_case(url.substr(0, end), "http")) {
      return invalid_argument("only http:// proxies are supported");
    }
    url.remove_prefix(end + 3);
  }
  HttpProxy proxy;
  if (const size_t at = url.rfind('@'); at != std::string_view::npos) {
    std::string user = codec::percent_decode_message(url.substr(0, at));
    if (url.find(':') > at) user += ':';
    proxy.authorization = "Basic " + codec::base64_encode(user);
    url.remove_prefix(at + 1);
  }
  const std::string authority(url.substr(0, url.find('/')));
  Result<Address> address = parse_address("http://" + authority);
  if (!address.ok()) address = parse_address("http://" + authority + ":80");
  if (!address.ok() || address->host.empty()) {
    return invalid_argument("expected http://[user:password@]host[:port]");
  }
  proxy.address = *std::move(address);
  return proxy;
}

bool matches_no_proxy(std::string_view list, const Address& address) {
  const std::string host = ascii::lower(address.host);
  return std::ranges::any_of(split_at(list, ','), [&](std::string_view entry) {
    return matches_entry(ascii::lower(trim(entry, kBlanks)), host, address.port);
  });
}

const ProxySettings& ProxySettings::from_environment() {
  static const ProxySettings settings{either_case("HTTPS_PROXY"), either_case("HTTP_PROXY"),
                                      either_case("NO_PROXY")};
  return settings;
}

std::optional<Result<HttpProxy>> ProxySettings::proxy_for(const Address& address,
                                                          bool https) const {
  // These mean something else at the proxy: a cloud's metadata service would return its
  // credentials.
  constexpr std::string_view kLinkLocal = "0.0.0.0,::,169.254.0.0/16,fe80::/10,fd00:ec2::/32";
  const std::string& url = https ? https_proxy : http_proxy;
  if (url.empty() || address.kind != Address::Kind::kTcp || address.host.empty() ||
      is_loopback(address.host) || matches_no_proxy(kLinkLocal, address) ||
      matches_no_proxy(no_proxy, address)) {
    return std::nullopt;
  }
  Result<HttpProxy> proxy = parse_proxy_url(url);
  if (!proxy.ok()) return proxy.status().with_context(https ? "HTTPS_PROXY" : "HTTP_PROXY");
  return proxy;
}

}  // namespace gatehouse::net
