#include "common/web/caching.h"

#include <ctime>
#include <string>
#include <string_view>

namespace gatehouse::web {
namespace {

bool has_credentials(const http::ServerStream& stream) {
  for (const auto field : stream.request().headers) {
    if (field.name == "authorization" || field.name == "cookie" ||
        field.name == "sec-websocket-protocol" || field.name.starts_with("grpc-metadata-")) {
      return true;
    }
  }
  return stream.peer().certificate_verified;
}

std::string http_date() {
  const std::time_t now = std::time(nullptr);
  std::tm utc{};
  gmtime_r(&now, &utc);
  char text[32];
  return {text, std::strftime(text, sizeof text, "%a, %d %b %Y %T GMT", &utc)};
}

class CacheHeaders final : public StreamDecorator {
 public:
  CacheHeaders(http::ServerStream& stream, const StartHandler& start) : StreamDecorator(stream) {
    start_handler(start);
  }
  ~CacheHeaders() override { destroy_handler(); }

  void send_head(int status, const http::Headers& headers) override {
    if (status < 200) return StreamDecorator::send_head(status, headers);
    http::Headers changed;
    for (const auto field : headers) {
      if (field.name != "cache-control") changed.add(field.name, field.value);
    }
    std::string policy(headers.get("cache-control").value_or("no-store"));
    if (policy != "no-store") {
      if (!policy.starts_with("private") && has_credentials(*this)) policy.insert(0, "private, ");
      // A 304 and an uncompressed response vary in the same way as a compressed one.
      changed.add("vary", headers.get("content-encoding") ? "origin" : "accept-encoding, origin");
    }
    changed.add("cache-control", policy);
    if (!headers.get("date")) changed.add("date", http_date());
    StreamDecorator::send_head(status, changed);
  }
};

}  // namespace

std::unique_ptr<http::StreamHandler> start_with_cache_headers(http::ServerStream& stream,
                                                              const StartHandler& start) {
  const std::string_view method = stream.request().method;
  if (method != "GET" && method != "HEAD") return start(stream);
  return std::make_unique<CacheHeaders>(stream, start);
}

}  // namespace gatehouse::web
