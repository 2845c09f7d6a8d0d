#include "etcd/access_grant.h"

#include <charconv>
#include <utility>

#include "common/codec/base64.h"
#include "etcd/watch_frames.h"

namespace gatehouse::etcd {

std::string encode_grant(const AccessGrant& grant) {
  return std::to_string(grant.version) + ':' + codec::base64_encode(grant.user);
}

std::optional<AccessGrant> decode_grant(std::string_view text) {
  const size_t colon = text.find(':');
  if (colon == std::string_view::npos) return std::nullopt;
  uint64_t version = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + colon, version);
  Result<std::string> user = codec::base64_decode(text.substr(colon + 1));
  if (error != std::errc() || end != text.data() + colon || !user.ok()) return std::nullopt;
  return AccessGrant{version, *std::move(user)};
}

std::string encode_grant_notice(const AccessGrant& grant) {
  return encode_control({}, {.watch_id = kGrantWatchId, .reason = encode_grant(grant)});
}

}  // namespace gatehouse::etcd
