#include "member/auth/verified_passwords.h"

#include <string>

#include "member/auth/password.h"

namespace gatehouse::auth {

namespace {

codec::Sha256::Digest login_digest(std::string_view password, std::string_view hash) {
  codec::Sha256 digest;
  digest.update(std::to_string(hash.size()) + ':');
  digest.update(hash);
  digest.update(password.substr(0, kMaxPasswordBytes));
  return digest.finish();
}

}  // namespace

void VerifiedPasswords::add(std::string_view password, std::string_view hash) {
  if (password.size() < kMinBytes) return;
  const MutexLock lock(mutex_);
  if (digests_.size() >= kMaxEntries) digests_.clear();
  digests_.insert(login_digest(password, hash));
}

bool VerifiedPasswords::contains(std::string_view password, std::string_view hash) const {
  if (password.size() < kMinBytes) return false;
  const codec::Sha256::Digest digest = login_digest(password, hash);
  const MutexLock lock(mutex_);
  return digests_.contains(digest);
}

}  // namespace gatehouse::auth
