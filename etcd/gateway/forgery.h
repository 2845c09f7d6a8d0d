// Browsers present a client certificate also in the requests that another site triggers.
#pragma once

#include "common/web/browsers.h"
#include "etcd/access/credentials.h"
#include "etcd/gateway/browser.h"

namespace gatehouse::gateway {

// Whether the request has no credentials but its certificate, and a page of an origin that --cors
// does not name may have sent it. "*" names none.
inline bool may_forge_certificate_user(const http::ServerStream& stream,
                                       const web::BrowserRules& rules) {
  const http::RequestHead& head = stream.request();
  const etcd::Credentials credentials = etcd::credentials_of(stream);
  if (credentials.in_header() && !credentials.value.empty()) return false;
  if (web::lists_origin(rules.origins, head.headers.get("origin").value_or("*"))) return false;
  if (!head.headers.get("upgrade")) return web::may_be_forged(head) || web::is_cross_origin(head);
  // A WebSocket may have a token in its subprotocols or a cookie.
  const http::RequestHead post = post_for(head);
  return !post.headers.get("authorization") && web::may_be_forged(post);
}

inline web::Answer forged_certificate_answer() {
  return web::text_error(403,
                         "a client certificate does not identify a user in this cross-origin "
                         "request; send a token, or name the origin in --cors");
}

}  // namespace gatehouse::gateway
