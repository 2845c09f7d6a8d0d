#include "etcd/access/http_routes.h"

#include <algorithm>
#include <string>

#include "common/web/browsers.h"
#include "etcd/transcode/envelope.h"

namespace gatehouse::etcd {

bool HttpRoute::matches(std::string_view path) const {
  return std::any_of(paths.begin(), paths.end(), [path](std::string_view own) {
    return own.ends_with('*') ? path.starts_with(own.substr(0, own.size() - 1)) : path == own;
  });
}

std::unique_ptr<http::StreamHandler> HttpRoute::refuse(http::ServerStream& stream) const {
  if (permission != HttpPermission::kLocalAsCaller || web::is_from_this_host(stream)) {
    return nullptr;
  }
  const std::string text =
      std::string(paths.front()) +
      " is only available over loopback or a Unix socket, and not through a reverse proxy";
  const web::Answer json{
      .status = 403, .body = transcode::error_body(Status(StatusCode::kPermissionDenied, text))};
  return web::answer_now(stream, options.json_errors ? json : web::text_error(403, text),
                         web::Cors::none());
}

std::unique_ptr<http::StreamHandler> redirect_to_subtree(http::ServerStream& stream,
                                                         const web::Cors& cors) {
  const http::RequestHead& head = stream.request();
  return web::answer_now(stream, web::redirect(head, std::string(web::path_of(head)) + '/'), cors);
}

}  // namespace gatehouse::etcd
