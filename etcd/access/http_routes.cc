#include "etcd/access/http_routes.h"

#include <string>

#include "common/web/browsers.h"
#include "etcd/transcode/envelope.h"

namespace gatehouse::etcd {
namespace {

// The first row that matches applies.
constexpr HttpRoute kHttpRoutes[] = {
    {.path = "/v3", .permission = HttpPermission::kAsCaller, .subtree = true},
    {.path = "/v3beta", .permission = HttpPermission::kAsCaller, .subtree = true},
    {.path = "/v3alpha", .permission = HttpPermission::kAsCaller, .subtree = true},
    {.path = "/v2", .permission = HttpPermission::kAsCaller, .subtree = true},
    {.path = "/health", .permission = HttpPermission::kPublic},
    {.path = "/livez", .permission = HttpPermission::kPublic, .subtree = true},
    {.path = "/readyz", .permission = HttpPermission::kPublic, .subtree = true},
    {.path = "/metrics", .permission = HttpPermission::kPublic},
    {.path = "/version", .permission = HttpPermission::kPublic},
    {.path = "/usage/top", .permission = HttpPermission::kAsCaller},
    {.path = "/usage/du", .permission = HttpPermission::kAsCaller},
    {.path = "/proxy/health", .permission = HttpPermission::kPublic, .served_by = ServedBy::kProxy},
    {.path = "/proxy/metrics",
     .permission = HttpPermission::kPublic,
     .served_by = ServedBy::kProxy},
    {.path = "/openapi.json", .permission = HttpPermission::kPublic},
    {.path = "/ui", .permission = HttpPermission::kPublic},
    {.path = "/ui/cluster", .permission = HttpPermission::kPublic},
    {.path = "/ui/services", .permission = HttpPermission::kPublic},
    {.path = "/ui/keys", .permission = HttpPermission::kPublic},
    {.path = "/ui/usage", .permission = HttpPermission::kPublic},
    {.path = "/ui/proxy", .permission = HttpPermission::kPublic},
    {.path = "/ui/", .permission = HttpPermission::kPublic},
    {.path = "/ui/members", .permission = HttpPermission::kAsCaller},
    {.path = "/services", .permission = HttpPermission::kAsCaller, .served_by = ServedBy::kProxy},
    {.path = "/cluster/services", .permission = HttpPermission::kAsCaller},
    {.path = "/local/services",
     .permission = HttpPermission::kLocalAsCaller,
     .subtree = true,
     .served_by = ServedBy::kProxy,
     .json_errors = true},
    {.path = "/debug/vars", .permission = HttpPermission::kPublic, .served_by = ServedBy::kMember},
    {.path = "/debug", .permission = HttpPermission::kLocalAsCaller, .subtree = true},
};

}  // namespace

std::optional<web::Answer> HttpRoute::refusal(const http::ServerStream& stream) const {
  if (permission != HttpPermission::kLocalAsCaller || web::is_from_this_host(stream)) {
    return std::nullopt;
  }
  const std::string text =
      std::string(path) +
      " is only available over loopback or a Unix socket, and not through a reverse proxy";
  if (!json_errors) return web::text_error(403, text);
  web::Answer answer;
  answer.status = 403;
  answer.body = transcode::error_body(Status(StatusCode::kPermissionDenied, text));
  return answer;
}

const HttpRoute* find_http_route(ServedBy program, std::string_view path) {
  for (const HttpRoute& route : kHttpRoutes) {
    if (route.served_by != ServedBy::kBoth && route.served_by != program) continue;
    if (!path.starts_with(route.path)) continue;
    const std::string_view rest = path.substr(route.path.size());
    if (rest.empty() || (route.subtree && rest.starts_with('/'))) return &route;
  }
  return nullptr;
}

}  // namespace gatehouse::etcd
