#include "common/tls/seen_certificates.h"

#include <gtest/gtest.h>

#include <cmath>
#include <string>
#include <vector>

namespace gatehouse::tls {
namespace {

constexpr int64_t kDay = SeenCertificates::kMemoryS;
constexpr int64_t kNow = 1000 * kDay;

SeenCertificates::Certificate expiring_in(const std::string& name, int64_t days) {
  return {.name = name, .not_before_s = 0, .not_after_s = kNow + (days * kDay)};
}

TEST(SeenCertificates, ARenewalReplacesOnlyItsOwnName) {
  SeenCertificates seen;
  seen.note(expiring_in("a", 3), kNow);
  seen.note(expiring_in("b", 30), kNow);
  EXPECT_EQ(seen.earliest_expiry_s(kNow), kNow + (3 * kDay));
  seen.note(expiring_in("a", 90), kNow);
  EXPECT_EQ(seen.earliest_expiry_s(kNow), kNow + (30 * kDay));
  EXPECT_TRUE(std::isinf(seen.earliest_expiry_s(kNow + kDay)));
}

TEST(SeenCertificates, IgnoresShortLivedCertificates) {
  SeenCertificates seen;
  seen.note({.name = "a", .not_before_s = kNow, .not_after_s = kNow + kDay}, kNow);
  EXPECT_TRUE(std::isinf(seen.earliest_expiry_s(kNow)));
}

TEST(SeenCertificates, KeepsTheEarliestOfManyNames) {
  SeenCertificates seen;
  for (int i = 0; i < 1000; ++i) seen.note(expiring_in(std::to_string(i), i == 500 ? 3 : 90), kNow);
  EXPECT_EQ(seen.earliest_expiry_s(kNow), kNow + (3 * kDay));
}

TEST(SeenCertificates, ReportsAnExpiringOneOnceADay) {
  SeenCertificates seen;
  std::vector<std::string> reported;
  seen.on_expiring([&](const auto& certificate) { reported.push_back(certificate.name); });
  for (const int64_t now : {kNow, kNow + 1, kNow + kDay}) {
    seen.note(expiring_in("soon", 14), now);
    seen.note(expiring_in("later", 30), now);
  }
  EXPECT_EQ(reported, (std::vector<std::string>{"soon", "soon"}));
}

}  // namespace
}  // namespace gatehouse::tls
