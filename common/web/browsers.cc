#include "common/web/browsers.h"

#include <algorithm>
#include <string_view>

#include "common/base/ascii.h"
#include "common/base/trim.h"

namespace gatehouse::web {
namespace {

bool lists(const std::vector<std::string>& list, std::string_view value) {
  return std::find(list.begin(), list.end(), value) != list.end();
}

// Unix sockets are of this host; a peer without an address is in memory.
bool is_local(const std::string& address) {
  return address.starts_with("127.") || address.starts_with("[::1]:") ||
         address.starts_with("unix:") || address == "@" || address.empty();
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
  return scheme != std::string_view::npos && origin.substr(scheme + 3) == head.authority;
}

bool names_other_origin(const http::RequestHead& head) {
  // Preferred, because a reverse proxy may have rewritten the host.
  if (const auto site = head.headers.get("sec-fetch-site")) {
    return *site != "same-origin" && *site != "none";
  }
  const auto origin = head.headers.get("origin");
  return origin && !is_own_origin(*origin, head);
}

}  // namespace

bool may_be_forged(const http::RequestHead& head) {
  if (head.method != "POST") return false;
  const std::string_view type = head.headers.get("content-type").value_or("");
  if (ascii::equals_ignoring_case(trim(type.substr(0, type.find(';'))), "application/json")) {
    return false;
  }
  return names_other_origin(head);
}

bool is_cross_origin(const http::RequestHead& head) {
  // Some client libraries send an Origin too. Browsers without Fetch Metadata do not let a page
  // replace the User-Agent, because a preflight does not allow that header.
  const bool browser = head.headers.get("sec-fetch-site") ||
                       head.headers.get("user-agent").value_or("").starts_with("Mozilla/");
  return browser && names_other_origin(head);
}

bool is_from_this_host(const http::ServerStream& stream) {
  for (const std::string_view name : {"origin", "forwarded", "via", "x-forwarded-for",
                                      "x-forwarded-host", "x-forwarded-proto", "x-real-ip"}) {
    if (stream.request().headers.get(name)) return false;
  }
  return is_local(stream.peer().address) && is_named_so(stream.request().authority);
}

std::optional<Answer> BrowserRules::refuse_host(const http::ServerStream& stream) const {
  if (stream.peer().tls || hosts.empty() || lists(hosts, "*")) return std::nullopt;
  const std::string_view host = host_of(stream.request());
  if (lists(hosts, host)) return std::nullopt;
  std::string text = "The Host header of this request is none that this server answers to.\n\n";
  text += "Use TLS, where any name will do, or allow the name:\n  --host-whitelist \"";
  text.append(host);
  text += "\"\n\nThis keeps web pages from reaching etcd by DNS rebinding (CVE-2018-5702).";
  return text_error(421, text);
}

std::optional<Answer> BrowserRules::refuse_origin(const http::RequestHead& head) const {
  if (origins.empty() || lists(origins, "*")) return std::nullopt;
  const std::optional<std::string_view> origin = head.headers.get("origin");
  if (!origin || lists(origins, *origin)) return std::nullopt;
  if (is_own_origin(*origin, head)) return std::nullopt;
  return text_error(403, "--cors does not name the page that calls");
}

}  // namespace gatehouse::web
