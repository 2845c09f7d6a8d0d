#include "etcd/gateway/browser.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "common/base/trim.h"

namespace gatehouse::gateway {

namespace {

// Browsers cannot set headers on a WebSocket: they say the token as a second subprotocol after
// this one, or in a cookie.
constexpr std::string_view kBearer = "Bearer";
constexpr std::string_view kTokenCookie = "token=";

// The part of a list after `prefix`, up to the separator; "" where no part begins so.
std::string_view part_after(std::string_view list, char separator, std::string_view prefix) {
  while (!list.empty()) {
    const size_t end = std::min(list.find(separator), list.size());
    const std::string_view part = trim(list.substr(0, end), " ");
    if (part.starts_with(prefix)) return part.substr(prefix.size());
    list.remove_prefix(std::min(end + 1, list.size()));
  }
  return {};
}

std::string authorization(const http::Headers& headers) {
  for (const auto field : headers) {  // over HTTP/2, browsers send one field per cookie
    if (field.name != "cookie") continue;
    const std::string_view cookie = part_after(field.value, ';', kTokenCookie);
    if (!cookie.empty()) return "Bearer " + std::string(cookie);
  }
  const std::string_view offered = headers.get("sec-websocket-protocol").value_or("");
  if (offered.starts_with("Bearer,")) {
    return "Bearer " + std::string(trim(offered.substr(kBearer.size() + 1), " "));
  }
  return std::string(headers.get("authorization").value_or(""));
}

}  // namespace

http::RequestHead post_for(const http::RequestHead& request) {
  http::RequestHead post;
  post.method = "POST";
  post.path = request.path;
  post.scheme = request.scheme;
  post.authority = request.authority;
  for (const std::string_view name : {"origin", "referer", "sec-fetch-site", "grpc-metadata-token",
                                      "if-match", "if-none-match", "if-unmodified-since"}) {
    if (const auto value = request.headers.get(name)) post.headers.add(name, *value);
  }
  if (const std::string token = authorization(request.headers); !token.empty()) {
    post.headers.add("authorization", token);
  }
  return post;
}

}  // namespace gatehouse::gateway
