// PasswordAttempt: recognizes the calls that a PasswordTarget repeats after a login if they are
// refused. The client never sees such a refusal, so it does not belong in the audit log.
//
// Within a process, the mark is in the peer, which no client can set. Between a proxy and a member
// it is metadata, which any client can send, so there it excuses only calls that have no real
// token.
//
// Thread: any.
#pragma once

#include <string_view>

#include "etcd/access/credentials.h"

namespace gatehouse::etcd {

// Sent until there is a token. Members ignore it while authentication is disabled and refuse it
// otherwise, whereas a call without a token could run as the user of a certificate.
inline constexpr std::string_view kPlaceholderToken = "Basic";

class PasswordAttempt {
 public:
  // The name of the metadata, and the suffix of the peer's `alpn`.
  static constexpr std::string_view kMark = "x-gatehouse-attempt";

  PasswordAttempt() = default;
  PasswordAttempt(const rpc::Metadata& metadata, const env::PeerInfo& peer)
      : local_(peer.alpn.ends_with(kMark)),
        marked_(local_ || rpc::find(metadata, kMark).has_value()) {
    const Credentials credentials = credentials_of(metadata, peer);
    anonymous_ = !credentials.in_header();
    placeholder_ = credentials.value == kPlaceholderToken;
  }

  bool marked() const { return marked_; }

  // Whether the call is repeated if its first response is this error.
  bool is_repeated_after(std::string_view error) const {
    if (local_) return anonymous_ ? is_auth_error(error) : is_token_error(error);
    return marked_ && (anonymous_ || placeholder_) && is_token_error(error);
  }

 private:
  bool local_ = false;
  bool marked_ = false;
  bool anonymous_ = false;
  bool placeholder_ = false;
};

}  // namespace gatehouse::etcd
