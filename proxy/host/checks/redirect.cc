#include "proxy/host/checks/redirect.h"

#include <algorithm>

#include "common/base/ascii.h"
#include "common/base/clean_path.h"
#include "common/net/address.h"

namespace gatehouse::agent {
namespace {

Result<net::Address> parse_authority(std::string_view authority, bool tls) {
  const bool has_port = authority.find(':') != std::string_view::npos && !authority.ends_with(']');
  return net::parse_address(ascii::lower(authority) + (has_port ? "" : tls ? ":443" : ":80"));
}

// RFC 3986, section 5.2.
std::string resolve_path(std::string_view base, std::string_view reference) {
  base = base.substr(0, base.find('?'));
  const size_t query = std::min(reference.find('?'), reference.size());
  std::string path(reference.substr(0, query));
  if (path.empty()) {
    path = base;
  } else if (!path.starts_with('/')) {
    const bool directory = path.ends_with('/');
    path = clean_path(path.insert(0, base.substr(0, base.rfind('/') + 1)));
    if (directory && !path.ends_with('/')) path += '/';
  }
  return path.append(reference.substr(query));
}

}  // namespace

Result<HttpTarget> follow_redirect(const HttpTarget& from, bool tls, std::string_view location) {
  location = location.substr(0, location.find('#'));
  const auto visible = [](char c) { return c > ' ' && c < '\x7f'; };
  if (location.empty() || !std::ranges::all_of(location, visible)) {
    return invalid_argument("the redirect has no valid Location");
  }
  if (const size_t end = location.find_first_of(":/?");
      end != std::string_view::npos && location[end] == ':') {
    if (!ascii::equals_ignoring_case(location.substr(0, end), tls ? "https" : "http")) {
      return invalid_argument("a redirect to another scheme is not followed");
    }
    location.remove_prefix(end + 1);
  }
  if (!location.starts_with("//")) {
    return HttpTarget{from.address, from.authority, resolve_path(from.path, location)};
  }
  location.remove_prefix(2);
  const std::string_view authority = location.substr(0, location.find_first_of("/?"));
  const Result<net::Address> wanted = parse_authority(authority, tls);
  const Result<net::Address> named =
      parse_authority(from.authority.empty() ? from.address : from.authority, tls);
  Result<net::Address> address = parse_authority(from.address, tls);
  if (!wanted.ok() || !named.ok() || !address.ok() ||
      (wanted->host != named->host && wanted->host != address->host)) {
    return invalid_argument("a redirect to another host is not followed");
  }
  // The port of a virtual host may be that of a load balancer in front of the instance.
  if (wanted->host != named->host || wanted->port != named->port) address->port = wanted->port;
  return HttpTarget{address->to_string(), std::string(authority),
                    resolve_path("/", location.substr(authority.size()))};
}

}  // namespace gatehouse::agent
