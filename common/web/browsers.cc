#include "common/web/browsers.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <climits>
#include <string_view>

#include "common/base/ascii.h"
#include "common/base/trim.h"

namespace gatehouse::web {
namespace {

bool lists(const std::vector<std::string>& list, std::string_view value) {
  return std::find(list.begin(), list.end(), value) != list.end();
}

bool is_loopback_peer(const std::string& address) {
  return address.starts_with("127.") || address.starts_with("[::1]:");
}

// Unix sockets are of this host; a peer without an address is in memory.
bool is_local(const std::string& address) {
  return is_loopback_peer(address) || address.starts_with("unix:") || address.empty();
}

bool is_forwarded(const http::RequestHead& head) {
  static constexpr std::array<std::string_view, 6> kHeaders = {
      "forwarded", "via", "x-forwarded-for", "x-forwarded-host", "x-forwarded-proto", "x-real-ip"};
  return std::ranges::any_of(kHeaders,
                             [&](auto name) { return head.headers.get(name).has_value(); });
}

bool has_json_body(const http::RequestHead& head) {
  const std::string_view type = head.headers.get("content-type").value_or("");
  return ascii::equals_ignoring_case(trim(type.substr(0, type.find(';'))), "application/json");
}

bool is_named_so(std::string_view authority) {
  if (authority.starts_with("localhost")) {
    const std::string_view rest = authority.substr(std::string_view("localhost").size());
    return rest.empty() || rest.starts_with(':');
  }
  if (authority.starts_with('[')) return true;
  return authority.find_first_not_of("0123456789.:") == std::string_view::npos;
}

bool is_own_origin(std::string_view origin, const http::RequestHead& head) {
  const size_t scheme = origin.find("://");
  if (scheme == std::string_view::npos) return false;
  // A page of another origin cannot set that header without a preflight.
  const std::string_view authority = origin.substr(scheme + 3);
  return authority == head.authority || authority == head.headers.get("x-forwarded-host");
}

bool names_other_origin(const http::RequestHead& head) {
  // Preferred, because a reverse proxy may have rewritten the host.
  if (const auto site = head.headers.get("sec-fetch-site")) {
    return *site != "same-origin" && *site != "none";
  }
  const auto origin = head.headers.get("origin");
  return origin && !is_own_origin(*origin, head);
}

bool is_own_host(const http::RequestHead& head, const std::vector<std::string>& own_hosts) {
  const std::string_view host = host_of(head);
  if (is_named_so(head.authority) || host.ends_with(".localhost")) return true;
  const auto is_host = [&](std::string_view own) { return ascii::equals_ignoring_case(own, host); };
  std::array<char, HOST_NAME_MAX + 1> machine = {};
  gethostname(machine.data(), HOST_NAME_MAX);
  return is_host(machine.data()) || std::ranges::any_of(own_hosts, is_host);
}

bool may_be_rebound(const http::ServerStream& stream, const std::vector<std::string>& own_hosts) {
  const http::RequestHead& head = stream.request();
  if (!is_loopback_peer(stream.peer().address)) return false;
  if (!is_from_browser(head)) return false;
  // Browsers send Fetch Metadata to a name only over TLS, which a local reverse proxy has ended.
  if (head.headers.get("sec-fetch-site") && is_forwarded(head)) return false;
  // A WebSocket has none, but its origin shows the same.
  if (head.headers.get("origin") == "https://" + head.authority) return false;
  return !is_own_host(head, own_hosts);
}

bool is_for_other_origin(const http::RequestHead& head) {
  if (!names_other_origin(head)) return false;
  if (head.headers.get("sec-fetch-site")) {
    // A link from another site shows the response only to the user. Loading a frame or an <object>
    // is a navigation too, but the page that embeds it can see whether that succeeded.
    return head.method != "GET" || head.headers.get("sec-fetch-dest") != "document";
  }
  // Without Fetch Metadata, the server's own page looks foreign behind a reverse proxy that
  // rewrites the host. A foreign page would have failed at the preflight that these requests need.
  const bool needs_preflight = head.method == "PUT" || head.method == "DELETE" ||
                               (head.method == "POST" && has_json_body(head));
  return !needs_preflight || !is_forwarded(head);
}

}  // namespace

bool may_be_forged(const http::RequestHead& head) {
  return head.method == "POST" && !has_json_body(head) && names_other_origin(head);
}

bool is_from_browser(const http::RequestHead& head) {
  const http::Headers& headers = head.headers;
  if (headers.get("sec-fetch-site")) return true;
  // Many other clients say "Mozilla/" too, but name no rendering engine.
  const std::string_view agent = headers.get("user-agent").value_or("");
  if (agent.contains("AppleWebKit/") || agent.contains("Gecko/")) return true;
  // Firefox lets a page replace the User-Agent. Node.js sends Accept-Language too, but with a
  // Sec-Fetch-Mode, which a page cannot set.
  return headers.get("accept-language") && !headers.get("sec-fetch-mode");
}

bool is_cross_origin(const http::RequestHead& head) {
  // Some client libraries send an Origin too.
  return is_from_browser(head) && names_other_origin(head);
}

bool is_from_this_host(const http::ServerStream& stream) {
  const http::RequestHead& head = stream.request();
  return !head.headers.get("origin") && !is_forwarded(head) && is_local(stream.peer().address) &&
         is_named_so(head.authority);
}

std::optional<Answer> BrowserRules::refuse_host(const http::ServerStream& stream) const {
  if (stream.peer().tls || lists(hosts, "*")) return std::nullopt;
  const std::string_view host = host_of(stream.request());
  if (hosts.empty() ? !may_be_rebound(stream, own_hosts) : lists(hosts, host)) return std::nullopt;
  std::string text = "This server does not accept the host name in the request.\n\n";
  text += "Use TLS, or allow the name:\n  --host-whitelist \"";
  text.append(host);
  text += "\"\n\n";
  if (hosts.empty()) text += "A reverse proxy that terminates TLS must set X-Forwarded-For.\n\n";
  text += "This keeps web pages from reaching etcd by DNS rebinding (CVE-2018-5702).";
  return text_error(421, text);
}

std::optional<Answer> BrowserRules::refuse_origin(const http::RequestHead& head) const {
  if (!is_for_other_origin(head) || lists(origins, "*")) return std::nullopt;
  const std::optional<std::string_view> origin = head.headers.get("origin");
  if (origin && lists_origin(origins, *origin)) return std::nullopt;
  return text_error(403,
                    "cross-origin request refused; to allow it, add the page's origin to --cors. "
                    "For this server's own page, a reverse proxy must set X-Forwarded-Host to the "
                    "browser's Host header");
}

}  // namespace gatehouse::web
