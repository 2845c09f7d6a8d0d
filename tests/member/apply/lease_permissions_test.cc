#include <gtest/gtest.h>

#include <map>
#include <random>
#include <string>

#include "etcd/errors.h"
#include "member/apply/permissions.h"
#include "tests/member/lease/lessor_for_test.h"

namespace gatehouse::apply {
namespace {

struct LeaseUser : lease::Fixture {
  LeaseUser() {
    for (const char* name : {"root", "app"}) {
      EXPECT_TRUE(users.add_user(writer(), name, "", true).ok());
      EXPECT_TRUE(users.add_role(writer(), name).ok());
      EXPECT_TRUE(users.grant_role(writer(), name, name).ok());
    }
    EXPECT_TRUE(users.enable(writer()).ok());
    EXPECT_TRUE(grant(1, 60).ok() && grant(2, 60).ok());
  }

  Status permit(const std::string& key, const std::string& end,
                authpb::Permission::Type type = authpb::Permission::READWRITE) {
    authpb::Permission permission;
    permission.set_permtype(type);
    permission.set_key(key);
    permission.set_range_end(end);
    Status status = users.grant_permission(writer(), "app", permission);
    writer().end();
    return status;
  }

  auth::Store users{1000, [] { return 0; }};
};

TEST(LeasePermissions, VisitFewOfAHundredThousandKeys) {
  LeaseUser state;
  ASSERT_TRUE(state.permit("a/", "a0").ok() && state.permit("c/", "c0").ok());
  for (int i = 100'000; i < 200'000; ++i) {
    state.lessor.attach((i % 2 == 0 ? "a/" : "c/") + std::to_string(i), 1);
  }
  const Permissions app(state.users, state.lessor, {"app", state.users.revision()});
  etcdserverpb::TxnRequest txn;
  auto& put = *txn.add_failure()->mutable_request_txn()->add_success()->mutable_request_put();
  put.set_key("a/new");
  put.set_lease(1);
  for (const Status& expected : {Status(), etcd::errors::kPermissionDenied.status()}) {
    const uint64_t before = state.lessor.keys_visited();
    EXPECT_EQ(app.check_put({.key = "a/new", .lease = 1}), expected);
    EXPECT_EQ(app.check_txn(txn), expected);
    EXPECT_EQ(app.check_lease(1), expected);
    EXPECT_EQ(app.check_lease(1, auth::Store::Use::kRead), expected);
    EXPECT_LT(state.lessor.keys_visited() - before, 1000U);
    state.lessor.attach("a0", 1);
  }
}

TEST(LeasePermissions, EqualACheckOfEveryKey) {
  for (unsigned seed = 0; seed < 50; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937 random(seed);
    const auto any_key = [&] {
      return static_cast<char>('a' + random() % 6) + std::string(random() % 2, '\0');
    };
    LeaseUser state;
    std::map<std::string, int64_t> attached;
    for (int step = 0; step < 200; ++step) {
      if (step % 15 == 0) {
        const std::string ends[] = {"", std::string(1, '\0'), any_key(), any_key()};
        const auto type = static_cast<authpb::Permission::Type>(random() % 3);
        static_cast<void>(state.permit(any_key(), ends[random() % 4], type));  // may be inverted
      }
      const std::string changed = any_key();
      state.lessor.attach(changed, attached[changed] = static_cast<int64_t>(random() % 3));
      const uint64_t now = state.users.revision();
      for (const auth::Caller caller :
           {auth::Caller{"app", now}, {"app", now - 1}, {"gone", now}, {}}) {
        Status read;
        Status write;
        for (const auto& [key, id] : attached) {
          if (id == 1 && read.ok()) read = state.users.check_read(caller, key, {});
          if (id == 1 && write.ok()) write = state.users.check_write(caller, key, {});
        }
        const Permissions permissions(state.users, state.lessor, caller);
        ASSERT_EQ(permissions.check_lease(1), write);
        ASSERT_EQ(permissions.check_lease(1, auth::Store::Use::kRead), read);
      }
    }
  }
}

}  // namespace
}  // namespace gatehouse::apply
