#include "proxy/host/declarations/fields.h"

#include <arpa/inet.h>

#include <algorithm>

#include "common/base/ascii.h"
#include "common/base/trim.h"
#include "common/net/address.h"
#include "proxy/host/dns/name.h"

namespace gatehouse::agent {
namespace {

constexpr size_t kMaxLabelBytes = dns::Name::kMaxLabelBytes;
constexpr size_t kMaxNameBytes = 128;  // leaves room for the domain

bool fits_label(char c) {
  return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-' || c == '_';
}

}  // namespace

Status check_label(std::string_view text) {
  const std::string label = dns::fold(text);
  const bool fits = !label.empty() && label.size() <= kMaxLabelBytes && label != "any" &&
                    std::all_of(label.begin(), label.end(), fits_label);
  if (fits) return Status();
  return invalid_argument("must be of letters, digits, '-' and '_', " +
                          std::to_string(kMaxLabelBytes) + " at most, and not \"any\"");
}

Status check_service_name(std::string_view text) {
  if (text.size() > kMaxNameBytes) {
    return invalid_argument("is longer than " + std::to_string(kMaxNameBytes) + " bytes");
  }
  while (true) {
    const size_t dot = text.find('.');
    GATEHOUSE_RETURN_IF_ERROR(check_label(text.substr(0, dot)));
    if (dot == std::string_view::npos) return Status();
    text.remove_prefix(dot + 1);
  }
}

Status check_host(const std::string& text) {
  in6_addr v6;
  in_addr v4;
  const bool ipv6 = inet_pton(AF_INET6, text.c_str(), &v6) == 1;
  const bool ipv4 = inet_aton(text.c_str(), &v4) != 0;  // includes "0" and "10.1"
  const bool any_ipv6 =
      ipv6 && (IN6_IS_ADDR_UNSPECIFIED(&v6) || (IN6_IS_ADDR_V4MAPPED(&v6) && v6.s6_addr32[3] == 0));
  if (any_ipv6 || (ipv4 && v4.s_addr == INADDR_ANY) || text == "*") {
    return invalid_argument(
        "must be an address that clients can connect to, not a wildcard; omit it to use this "
        "host's");
  }
  if (ipv6 || inet_pton(AF_INET, text.c_str(), &v4) == 1) return Status();
  const Result<net::Address> parsed = net::parse_address(text + ":1");
  // DNS would serve a malformed IPv4 address as a host name.
  const bool fits =
      parsed.ok() && parsed->kind == net::Address::Kind::kTcp &&
      parsed->security == net::Address::Security::kUnstated && parsed->host == text &&
      text.find_first_not_of("0123456789.") != std::string::npos &&
      std::all_of(text.begin(), text.end(), [](char c) { return c > ' ' && c <= '~'; });
  if (fits) return Status();
  return invalid_argument("must be an IP address or a host name, without a port");
}

Status check_host_field(const config::Value& value) {
  return check_host(std::get<std::string>(value));
}

std::string host_label(const std::string& host_name) {
  std::string label = dns::fold(host_name.substr(0, std::min(host_name.find('.'), kMaxLabelBytes)));
  for (char& c : label) c = fits_label(c) ? c : '-';
  return label.empty() || label == "any" ? "host" : label;
}

// An integer in a file is nanoseconds: for "interval: 5" the message names the missing unit.
Status check_pause(const config::Value& value) {
  const auto given = std::get<std::chrono::nanoseconds>(value);
  if (given >= std::chrono::milliseconds(100) && given <= std::chrono::hours(1)) return Status();
  return invalid_argument("must be from 100ms to 1h, with a unit");
}

Status check_command(const config::Value& value) {
  const auto& words = std::get<std::vector<std::string>>(value);
  if (!words.empty() && !words.front().empty() && words.front().find(' ') == std::string::npos) {
    return Status();
  }
  return invalid_argument("must be a list, [program, argument, ...]: no shell splits it");
}

Status check_file_path(const config::Value& value) {
  const std::string& text = std::get<std::string>(value);
  if (text.starts_with('/') && !text.ends_with('/')) return Status();
  return invalid_argument("must be the absolute path of a file");
}

Status check_short_text(const config::Value& value) {
  constexpr size_t kMaxTextBytes = 255;  // of one string of a TXT record
  if (std::get<std::string>(value).size() <= kMaxTextBytes) return Status();
  return invalid_argument("is longer than " + std::to_string(kMaxTextBytes) + " bytes");
}

Status needs_root(const std::string& what) {
  return Status(StatusCode::kPermissionDenied,
                what + " is taken only from a file that root owns and nobody else may write to");
}

uint64_t whole_ms(std::chrono::nanoseconds duration) {
  return static_cast<uint64_t>(std::chrono::ceil<std::chrono::milliseconds>(duration).count());
}

Status check_without_domain(const std::string& name, const std::string& domain) {
  const std::string suffix = '.' + ascii::lower(trim(domain, "."));
  if (!name.ends_with(suffix)) return {};
  return invalid_argument(name + " would resolve as " + name + suffix + "; name the service " +
                          name.substr(0, name.size() - suffix.size()));
}

}  // namespace gatehouse::agent
