#include "etcd/v2keys/lifetime.h"

#include <gtest/gtest.h>

#include "etcd/v2keys/operation.h"

namespace gatehouse::v2keys {
namespace {

constexpr int64_t kNow = 1'766'000'000'123;

TEST(Lifetime, IsReadBackFromTheLeaseOfItsOwnPathOnly) {
  const std::optional<int64_t> lease = lease_for("/a", kNow);
  ASSERT_TRUE(lease.has_value());
  EXPECT_GT(*lease, 0);
  EXPECT_EQ(end_of("/a", *lease), kNow);
  EXPECT_EQ(end_of("/b", *lease), std::nullopt);
}

TEST(Lifetime, IsNoneForLeasesThatOthersMade) {
  EXPECT_EQ(end_of("/a", 0), std::nullopt);
  EXPECT_EQ(end_of("/a", 1), std::nullopt);
  EXPECT_EQ(end_of("/a", -1), std::nullopt);
  EXPECT_EQ(end_of("/a", 0x694d7e9b6c3fbb0e), std::nullopt);
}

TEST(Lifetime, HasNoLeaseWhereItEndsAfterAllLeases) {
  EXPECT_TRUE(lease_for("/a", 3'700'000'000'000).has_value());
  EXPECT_EQ(lease_for("/a", 3'800'000'000'000), std::nullopt);
  EXPECT_EQ(lease_for("/a", INT64_MAX), std::nullopt);
}

TEST(Lifetime, OfAWriteIsLimitedEvenIfTheClockIsUnset) {
  const Layout layout("/v2");
  Request request;
  request.method = Method::kPut;
  request.path = "/a";
  request.ttl_s = 0;
  const Step first = make_operation(layout, request, /*now_ms=*/0)->begin();
  EXPECT_EQ(std::get<Call>(first).method, "/etcdserverpb.Lease/LeaseGrant");
}

}  // namespace
}  // namespace gatehouse::v2keys
