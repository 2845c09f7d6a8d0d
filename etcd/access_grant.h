// AccessGrant: how a Gatehouse member tells a proxy for how long a permission holds. The proxy needs
// it for the reads and watchers that it serves itself. etcd ignores the request, and grants nothing.
//
// A request asks with the metadata kAskGrantKey:
//
//   Watch   The stream gets a notice before its first watcher. It gets another when the access
//           version changes, before any event that was written later. If one of its watchers has
//           lost the permission, the stream ends instead.
//   Txn     If the transaction has only ranges, all in its failure branch, the initial metadata of
//           the response has kGrantKey. If the request's value is an earlier grant, the answer is
//           about that user instead of the caller, and names nobody if the user has lost one of the
//           ranges. So a watcher can be checked after its token has expired.
//
// A grant is no credential: it lets nobody read anything. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace gatehouse::etcd {

inline constexpr std::string_view kAskGrantKey = "gatehouse-ask-grant";
inline constexpr std::string_view kGrantKey = "gatehouse-grant";
// The watch ID of a notice. Its cancel_reason is the encoded grant.
inline constexpr int64_t kGrantWatchId = -2;

// An access version identifies the state of users, roles and `auth enable` on all members. It grows
// with every change of them. 0 is unknown.
constexpr uint64_t access_version(uint64_t auth_revision, bool enabled) {
  return 2 * auth_revision + (enabled ? 1 : 0);
}
constexpr uint64_t auth_revision_of(uint64_t version) { return version / 2; }
constexpr bool requires_user(uint64_t version) { return version % 2 == 1; }

// Whether a permission that was granted at one version can be relied on after a notice.
constexpr bool still_holds(uint64_t granted, uint64_t oldest_valid) {
  return !requires_user(oldest_valid) || granted >= oldest_valid;
}

struct AccessGrant {
  uint64_t version = 0;
  std::string user;  // empty while authentication is disabled
  // In a notice: all grants from this version on still hold, because later changes have only added
  // access or changed passwords.
  uint64_t oldest_valid = 0;

  friend bool operator==(const AccessGrant&, const AccessGrant&) = default;
};

// Printable ASCII.
std::string encode_grant(const AccessGrant& grant);
std::optional<AccessGrant> decode_grant(std::string_view text);
// A WatchResponse.
std::string encode_grant_notice(const AccessGrant& grant);

}  // namespace gatehouse::etcd
