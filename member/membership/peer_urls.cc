#include "member/membership/peer_urls.h"

#include <arpa/inet.h>

#include <algorithm>
#include <cctype>

#include "common/base/ascii.h"
#include "common/base/trim.h"
#include "common/codec/percent.h"
#include "etcd/errors.h"

namespace gatehouse::membership {
namespace {

// As Go's url.Parse words it.
Status not_a_url(std::string_view text, std::string_view why) {
  return invalid_argument("parse \"" + std::string(text) + "\": " + std::string(why));
}

Status no_host_and_port(std::string_view text) {
  return invalid_argument("URL address does not have the form \"host:port\": " + std::string(text));
}

// "host:port" or "[v6]:port".
Status check_host_and_port(std::string_view text, std::string_view authority) {
  const size_t at = authority.rfind('@');
  std::string_view host = at == std::string_view::npos ? authority : authority.substr(at + 1);
  std::string_view port;  // with its colon
  if (host.starts_with('[')) {
    const size_t close = host.rfind(']');
    if (close == std::string_view::npos) return not_a_url(text, "missing ']' in host");
    port = host.substr(close + 1);
    host = host.substr(0, close + 1);
  } else if (const size_t colon = host.rfind(':'); colon != std::string_view::npos) {
    port = host.substr(colon);
    host = host.substr(0, colon);
  }
  if (const size_t bad = host.find_first_of(" \"<>\\^`{|}"); bad != std::string_view::npos) {
    return not_a_url(text,
                     "invalid character \"" + std::string(1, host[bad]) + "\" in host name");
  }
  if (!port.empty() && port != ":" &&
      (port.front() != ':' || !ascii::parse_integer<uint16_t>(port.substr(1)))) {
    return not_a_url(text, "invalid port \"" + std::string(port) + "\" after host");
  }
  const bool many_colons = !host.starts_with('[') && host.find(':') != std::string_view::npos;
  if (port.size() < 2 || many_colons) return no_host_and_port(text);
  return Status();
}

bool is_url_text(std::string_view text, std::string_view also, bool non_ascii) {
  return std::all_of(text.begin(), text.end(), [&](char c) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte >= 0x80) return non_ascii;
    return std::isalnum(byte) != 0 || also.find(c) != std::string_view::npos ||
           std::string_view("-._~!$&'()*+,;=").find(c) != std::string_view::npos;
  });
}

// RFC 3986, section 3.2, without escapes in the host other than that of an IPv6 zone.
bool is_valid_authority(std::string_view text) {
  if (const size_t at = text.rfind('@'); at != std::string_view::npos) {
    if (!is_url_text(text.substr(0, at), ":%@", /*non_ascii=*/false)) return false;
    text.remove_prefix(at + 1);
  }
  const size_t colon = text.find_last_not_of("0123456789");
  if (colon != std::string_view::npos && text[colon] == ':') text = text.substr(0, colon);
  if (!text.starts_with('[') || !text.ends_with(']'))
    return is_url_text(text, "", /*non_ascii=*/true);
  text = text.substr(1, text.size() - 2);
  if (const size_t escape = text.find("%25"); escape != std::string_view::npos) {
    const std::string_view zone = text.substr(escape + 3);
    if (zone.empty() || !is_url_text(zone, "", /*non_ascii=*/false)) return false;
    text = text.substr(0, escape);
  }
  in6_addr address{};
  return inet_pton(AF_INET6, std::string(text).c_str(), &address) == 1;
}

// etcd exits when it applies a membership change with a URL that Go cannot parse.
bool etcd_can_parse(std::string_view url) {
  if (codec::find_invalid_escape(url) != std::string_view::npos) return false;
  url.remove_prefix(url.find(':') + 1);
  if (!url.starts_with("//")) return true;
  url.remove_prefix(2);
  return is_valid_authority(url.substr(0, url.find_first_of("/?#")));
}

}  // namespace

Result<std::string> parse_url(std::string_view given) {
  const std::string_view text = trim(given);
  for (const char c : text) {
    if (static_cast<unsigned char>(c) < 0x20 || c == 0x7F) {
      // Not shown: it would go to the log as it is.
      return invalid_argument("net/url: invalid control character in URL");
    }
  }
  const size_t colon = text.find(':');
  if (colon == 0) return not_a_url(text, "missing protocol scheme");
  const std::string scheme =
      ascii::lower(text.substr(0, colon == std::string_view::npos ? 0 : colon));
  if (scheme == "unix" || scheme == "unixs") return scheme + std::string(text.substr(colon));
  if (scheme != "http" && scheme != "https") {
    return invalid_argument("URL scheme must be http, https, unix, or unixs: " + std::string(text));
  }
  std::string_view rest = text.substr(colon + 1);
  if (!rest.starts_with("//")) return no_host_and_port(text);
  rest.remove_prefix(2);
  const size_t end = std::min(rest.find_first_of("/?#"), rest.size());
  GATEHOUSE_RETURN_IF_ERROR(check_host_and_port(text, rest.substr(0, end)));
  if (rest.substr(end).starts_with('/')) {
    return invalid_argument("URL must not contain a path: " + std::string(text));
  }
  return scheme + std::string(text.substr(colon));
}

Result<std::vector<std::string>> parse_urls(const std::vector<std::string>& texts) {
  if (texts.empty()) return invalid_argument("no valid URLs given");
  std::vector<std::string> urls;
  for (const std::string& text : texts) {
    Result<std::string> url = parse_url(text);
    if (!url.ok()) return url.status();
    urls.push_back(std::move(*url));
  }
  std::sort(urls.begin(), urls.end());
  return urls;
}

Result<std::vector<std::string>> parse_requested_urls(const std::vector<std::string>& texts) {
  Result<std::vector<std::string>> urls = parse_urls(texts);
  if (!urls.ok() || !std::all_of(urls->begin(), urls->end(), etcd_can_parse)) {
    return etcd::errors::kBadMemberUrls.status();
  }
  return urls;
}

}  // namespace gatehouse::membership
