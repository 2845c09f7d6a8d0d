#include "common/websocket/handshake.h"

#include "common/base/ascii.h"
#include "common/codec/base64.h"
#include "common/codec/sha1.h"

namespace gatehouse::websocket {

namespace {

// RFC 6455 section 1.3.
constexpr std::string_view kGuid = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
constexpr size_t kKeyBytes = 16;

}  // namespace

bool asks_for_upgrade(const http::RequestHead& request) {
  const auto upgrade = request.headers.get("upgrade");
  return upgrade && ascii::equals_ignoring_case(*upgrade, "websocket");
}

Result<http::Headers> accept(const http::RequestHead& request) {
  if (request.method != "GET") return invalid_argument("websocket: the method must be GET");
  if (request.headers.get("sec-websocket-version").value_or("") != kVersion) {
    return Status(StatusCode::kFailedPrecondition, "websocket: the version must be 13");
  }
  const std::string key(request.headers.get("sec-websocket-key").value_or(""));
  const Result<std::string> nonce = codec::base64_decode(key);
  if (!nonce.ok() || nonce->size() != kKeyBytes) {
    return invalid_argument("websocket: Sec-WebSocket-Key must be 16 bytes in base64");
  }
  const auto digest = codec::sha1(key + std::string(kGuid));
  const std::string accepted = codec::base64_encode(
      {reinterpret_cast<const char*>(digest.data()), digest.size()});
  return http::Headers{{"upgrade", "websocket"},
                       {"connection", "Upgrade"},
                       {"sec-websocket-accept", accepted}};
}

}  // namespace gatehouse::websocket
