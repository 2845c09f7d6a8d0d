#include "etcd/access_grant.h"

#include <charconv>
#include <utility>

#include "common/codec/base64.h"
#include "etcd/watch_frames.h"

namespace gatehouse::etcd {

namespace {

// Removes a number and its colon from the front of `text`.
bool take_version(std::string_view& text, uint64_t& version) {
  const char* const last = text.data() + text.size();
  const auto [end, error] = std::from_chars(text.data(), last, version);
  if (error != std::errc() || end == last || *end != ':') return false;
  text = std::string_view(end + 1, last);
  return true;
}

}  // namespace

std::string encode_grant(const AccessGrant& grant) {
  return std::to_string(grant.version) + ':' + std::to_string(grant.oldest_valid) + ':' +
         codec::base64_encode(grant.user);
}

std::optional<AccessGrant> decode_grant(std::string_view text) {
  AccessGrant grant;
  if (!take_version(text, grant.version) || !take_version(text, grant.oldest_valid)) {
    return std::nullopt;
  }
  Result<std::string> user = codec::base64_decode(text);
  if (!user.ok()) return std::nullopt;
  grant.user = *std::move(user);
  return grant;
}

std::string encode_grant_notice(const AccessGrant& grant) {
  return encode_control({}, {.watch_id = kGrantWatchId, .reason = encode_grant(grant)});
}

}  // namespace gatehouse::etcd
