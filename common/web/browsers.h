// BrowserRules: which pages of the web may reach a server through the browsers of those who are on
// its network. Programs other than browsers are not concerned.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "common/http/exchange.h"
#include "common/web/answer.h"

namespace gatehouse::web {

// Whether the client came by loopback or a Unix socket and calls this host "localhost" or by a
// number: another name may be what led a browser here (DNS rebinding). False if a header shows that
// a local reverse proxy or browser makes the request for someone else.
bool is_from_this_host(const http::ServerStream& stream);

// Whether a page of another origin may have made the browser send this request with a password that
// the browser remembers (cross-site request forgery). Responses never allow credentials in CORS, so
// such a page can neither pass a preflight nor read a response. That leaves a POST that needs no
// preflight, and a WebSocket, which must be presented here as such a POST.
bool may_be_forged(const http::RequestHead& head);

// Whether the request has a header that browsers send and other HTTP clients do not. A page cannot
// remove all of them.
bool is_from_browser(const http::RequestHead& head);

// Whether a browser sends this request for a page of another origin. CORS does not protect a client
// certificate: Chromium presents it even in requests that are made without credentials.
bool is_cross_origin(const http::RequestHead& head);

// Each function returns the response for a request that may not pass. The defaults admit only the
// server's own pages.
struct BrowserRules {
  // --host-whitelist, without ports, or "*". It applies to all clients of connections without TLS.
  // If it is empty, a browser that connects over loopback must use "localhost", an IP address, the
  // machine's name or one of `own_hosts`: any other name may be a site that has pointed its DNS
  // record at this port (DNS rebinding).
  std::vector<std::string> hosts;
  // --cors: other origins whose pages may call the server, or "*". Withholding the CORS headers is
  // not enough, because a browser sends a POST of text without a preflight (CVE-2018-1098).
  std::vector<std::string> origins;
  // The names under which the server is configured to be reached.
  std::vector<std::string> own_hosts;

  std::optional<Answer> refuse_host(const http::ServerStream& stream) const;
  // Must be applied to preflight requests too.
  std::optional<Answer> refuse_origin(const http::RequestHead& head) const;
};

}  // namespace gatehouse::web
