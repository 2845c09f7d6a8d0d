// VerifiedPasswords: spares bcrypt for a long password that has matched the same hash before.
// Thousands of hosts share one generated password. They log in whenever their tokens expire, and
// all at once after a restart of the members, with seconds left to renew their leases.
//
// An entry is a SHA-256 digest of the hash and the password, so a new hash never finds an old
// entry. Short passwords are not remembered, because a core dump would make them cheap to guess.
// A wrong password always takes the full time.
//
// Thread: any.
#pragma once

#include <cstddef>
#include <set>
#include <string_view>

#include "common/base/mutex.h"
#include "common/codec/sha256.h"

namespace gatehouse::auth {

class VerifiedPasswords {
 public:
  static constexpr size_t kMinBytes = 32;
  // A full set starts again empty.
  static constexpr size_t kMaxEntries = 16'384;

  // Call it only after password_matches() has succeeded.
  void add(std::string_view password, std::string_view hash);
  bool contains(std::string_view password, std::string_view hash) const;

 private:
  mutable Mutex mutex_;
  std::set<codec::Sha256::Digest> digests_ GUARDED_BY(mutex_);
};

}  // namespace gatehouse::auth
