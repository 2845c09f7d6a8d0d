#include "member/auth/verified_passwords.h"

#include <gtest/gtest.h>

#include <string>

#include "member/auth/password.h"

namespace gatehouse::auth {
namespace {

std::string cheap_hash(const std::string& password) {
  return *hash_password(password, 4, "0123456789abcdef");
}

TEST(VerifiedPasswords, AnEntryAdmitsOnlyItsPasswordAndOnlyUntilThatChanges) {
  const std::string first(VerifiedPasswords::kMinBytes, 'a');
  const std::string second(VerifiedPasswords::kMinBytes, 'b');
  VerifiedPasswords verified;
  verified.add(first, cheap_hash(first));
  EXPECT_TRUE(verified.contains(first, cheap_hash(first)));
  EXPECT_FALSE(verified.contains(second, cheap_hash(first)));
  EXPECT_FALSE(verified.contains(first, cheap_hash(second)));
  EXPECT_FALSE(verified.contains(first, hash_of_nothing(4)));
}

TEST(VerifiedPasswords, ShortOnesAreNotRemembered) {
  VerifiedPasswords verified;
  verified.add("secret", cheap_hash("secret"));
  EXPECT_FALSE(verified.contains("secret", cheap_hash("secret")));
}

}  // namespace
}  // namespace gatehouse::auth
