// Browsers present a client certificate also in the requests that another site triggers.
#pragma once

#include <algorithm>

#include "common/web/browsers.h"
#include "etcd/access/credentials.h"
#include "etcd/gateway/browser.h"

namespace gatehouse::identity {

// Whether only a certificate identifies the caller, and an origin that --cors does not name may
// have sent the request. `rules` have already admitted it.
inline bool may_forge_certificate_user(const http::ServerStream& stream,
                                       const web::BrowserRules& rules) {
  const bool all_origins = rules.origins.empty() || std::ranges::count(rules.origins, "*") != 0;
  if (!all_origins || etcd::credentials_of(stream).in_header()) return false;
  const http::RequestHead& head = stream.request();
  if (!head.headers.get("upgrade")) return web::may_be_forged(head);
  // A WebSocket may have a token in its subprotocols or a cookie.
  const http::RequestHead post = gateway::post_for(head);
  return !post.headers.get("authorization") && web::may_be_forged(post);
}

}  // namespace gatehouse::identity
