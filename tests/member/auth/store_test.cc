#include "member/auth/store.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "etcd/errors.h"
#include "member/schema/meta.h"
#include "tests/common/sim/file_system.h"

namespace gatehouse::auth {
namespace {

using backend::Bucket;
using namespace std::string_view_literals;

authpb::Permission permission(authpb::Permission::Type type, std::string_view key,
                              std::string_view range_end = {}) {
  authpb::Permission made;
  made.set_permtype(type);
  made.set_key(std::string(key));
  made.set_range_end(std::string(range_end));
  return made;
}

class StoreTest : public ::testing::Test {
 protected:
  StoreTest() {
    backend::Options options;
    options.initial_map_bytes = 1 << 20;
    backend_ = std::move(*backend::Backend::open(disk_, "db", options));
  }

  backend::Writer& writer() { return backend_->writer(); }
  void make_users() {
    ASSERT_TRUE(store_.add_user(writer(), "root", "$hash", false).ok());
    ASSERT_TRUE(store_.grant_role(writer(), "root", "root").ok());
    ASSERT_TRUE(store_.add_user(writer(), "u", "$hash", false).ok());
    ASSERT_TRUE(store_.add_role(writer(), "rz").ok());
    ASSERT_TRUE(store_.add_role(writer(), "ru").ok());
    ASSERT_TRUE(store_.grant_role(writer(), "u", "rz").ok());
    ASSERT_TRUE(store_.grant_role(writer(), "u", "ru").ok());
    const auto read = permission(authpb::Permission::READ, "a", "c");
    ASSERT_TRUE(store_.grant_permission(writer(), "ru", read).ok());
  }
  std::map<std::string, std::string> rows(Bucket bucket) {
    writer().end();
    std::map<std::string, std::string> all;
    backend_->read()->scan(bucket, {}, {}, [&](std::string_view key, std::string_view value) {
      all.emplace(key, value);
      return true;
    });
    return all;
  }
  Caller now(std::string_view name) const { return {name, store_.revision()}; }

  env::SimFileSystem disk_{64 << 20};
  std::unique_ptr<backend::Backend> backend_;
  Store store_{300'000, [] { return 0; }};
};

TEST_F(StoreTest, RowsAreThoseOfEtcd) {
  make_users();
  EXPECT_EQ(rows(Bucket::kAuthUsers)["u"], "\x0a\x01u\x12\x05$hash\x1a\x02ru\x1a\x02rz\x22\x00"sv);
  ASSERT_TRUE(store_.add_user(writer(), "np", "$hash", true).ok());
  EXPECT_EQ(rows(Bucket::kAuthUsers)["np"], "\x0a\x02np\x22\x02\x08\x01"sv);
  EXPECT_EQ(rows(Bucket::kAuthRoles)["ru"],
            "\x0a\x02ru\x12\x06\x12\x01"
            "a\x1a\x01"
            "c"sv);
  EXPECT_EQ(rows(Bucket::kAuth).count("authEnabled"), 0U);
  ASSERT_TRUE(store_.enable(writer()).ok());
  EXPECT_EQ(rows(Bucket::kAuth)["authEnabled"], "\x01");
  ASSERT_TRUE(store_.disable(writer()).ok());
  EXPECT_EQ(rows(Bucket::kAuth)["authEnabled"], "\0"sv);
  EXPECT_EQ(rows(Bucket::kAuth)["authRevision"], schema::encode_number(store_.revision()));
}

TEST_F(StoreTest, RightsAreThereAgainAfterAStart) {
  make_users();
  ASSERT_TRUE(store_.enable(writer()).ok());
  writer().end();
  Store again(300'000, [] { return 0; });
  ASSERT_TRUE(again.restore(*backend_->read()).ok());
  EXPECT_TRUE(again.enabled());
  EXPECT_EQ(again.revision(), store_.revision());
  for (const Store* const store :
       {static_cast<const Store*>(&store_), static_cast<const Store*>(&again)}) {
    EXPECT_TRUE(store->check_read(now("u"), "a", "c").ok());
    EXPECT_EQ(store->check_read(now("u"), "c", "").code(), StatusCode::kPermissionDenied);
    EXPECT_EQ(store->check_write(now("u"), "a", "").code(), StatusCode::kPermissionDenied);
    EXPECT_TRUE(store->check_write(now("root"), "x", "").ok());
  }
}

TEST_F(StoreTest, ARefusalSaysWhatIsWrongFirst) {
  make_users();
  EXPECT_TRUE(store_.check_read({}, "a", "").ok()) << "authentication is off";
  ASSERT_TRUE(store_.enable(writer()).ok());
  EXPECT_EQ(store_.check_read({}, "a", "").message(), etcd::errors::kUserEmpty.status().message());
  EXPECT_EQ(store_.check_read({"u", store_.revision() - 1}, "z", "").message(),
            etcd::errors::kOldAuthRevision.status().message());
  EXPECT_EQ(store_.check_read(now("nobody"), "a", "").message(),
            etcd::errors::kPermissionDenied.status().message());
  EXPECT_EQ(store_.check_admin({}).message(), etcd::errors::kUserEmpty.status().message());
  EXPECT_EQ(store_.check_admin(now("nobody")).message(),
            etcd::errors::kUserNotFound.status().message());
  EXPECT_EQ(store_.check_admin(now("u")).message(),
            etcd::errors::kPermissionDenied.status().message());
  EXPECT_TRUE(store_.check_admin({"root", 1}).ok()) << "of whatever revision";
}

TEST_F(StoreTest, TheLockNeedsItsKey) {
  EXPECT_EQ(store_.enable(writer()).message(), etcd::errors::kNoRootUser.status().message());
  ASSERT_TRUE(store_.add_user(writer(), "root", "$hash", false).ok());
  EXPECT_EQ(store_.enable(writer()).message(), etcd::errors::kNoRootRole.status().message());
  ASSERT_TRUE(store_.grant_role(writer(), "root", "root").ok());
  const uint64_t revision = store_.revision();
  ASSERT_TRUE(store_.enable(writer()).ok());
  EXPECT_EQ(store_.revision(), revision);
  EXPECT_EQ(store_.delete_user(writer(), "root").message(),
            etcd::errors::kInvalidAuthManagement.status().message());
  EXPECT_EQ(store_.delete_role(writer(), "root").message(),
            etcd::errors::kInvalidAuthManagement.status().message());
  EXPECT_EQ(store_.revoke_role(writer(), "root", "root").message(),
            etcd::errors::kInvalidAuthManagement.status().message());
}

TEST_F(StoreTest, AnErrorChangesNothing) {
  make_users();
  const uint64_t revision = store_.revision();
  const auto users = rows(Bucket::kAuthUsers);
  const auto roles = rows(Bucket::kAuthRoles);
  const auto read = permission(authpb::Permission::READ, "a");
  EXPECT_FALSE(store_.add_user(writer(), "u", "", false).ok());
  EXPECT_FALSE(store_.add_user(writer(), "", "", false).ok());
  EXPECT_FALSE(store_.add_user(writer(), std::string(kMaxNameBytes + 1, 'n'), "", false).ok());
  EXPECT_FALSE(store_.grant_role(writer(), "u", "nope").ok());
  EXPECT_FALSE(store_.revoke_role(writer(), "u", "root").ok());
  EXPECT_FALSE(store_.add_role(writer(), "ru").ok());
  EXPECT_FALSE(store_.grant_permission(writer(), "nope", read).ok());
  for (const auto& [key, end] :
       {std::pair{"a"sv, "a"sv}, {"b"sv, "a"sv}, {"a"sv, "\0\0"sv}, {""sv, ""sv}}) {
    const auto odd = permission(authpb::Permission::READ, key, end);
    EXPECT_EQ(store_.grant_permission(writer(), "ru", odd).message(),
              etcd::errors::kInvalidAuthManagement.status().message());
  }
  EXPECT_FALSE(store_.revoke_permission(writer(), "ru", "a", "").ok());
  EXPECT_TRUE(store_.grant_role(writer(), "u", "ru").ok()) << "which it holds: no error, no change";
  EXPECT_EQ(store_.revision(), revision);
  EXPECT_EQ(rows(Bucket::kAuthUsers), users);
  EXPECT_EQ(rows(Bucket::kAuthRoles), roles);
}

TEST_F(StoreTest, OnlyTheFirstEntryOfAKeyIsReplaced) {
  make_users();
  ASSERT_TRUE(store_.add_role(writer(), "d").ok());
  const auto grant = [&](authpb::Permission::Type type, std::string_view end) {
    ASSERT_TRUE(store_.grant_permission(writer(), "d", permission(type, "a", end)).ok());
  };
  grant(authpb::Permission::READ, "b");
  grant(authpb::Permission::READ, "c");
  grant(authpb::Permission::WRITE, "c");
  grant(authpb::Permission::WRITE, "b");
  std::vector<std::string> all;
  const auto permissions = store_.permissions_of("d");
  for (const auto& each : *permissions) {
    all.push_back(each.range_end() + (each.permtype() == authpb::Permission::READ ? " R" : " W"));
  }
  EXPECT_THAT(all, ::testing::ElementsAre("b W", "c R", "c W"));
  ASSERT_TRUE(store_.revoke_permission(writer(), "d", "a", "c").ok());
  EXPECT_EQ(store_.permissions_of("d")->size(), 1U);
}

TEST_F(StoreTest, TokensGoWithWhatTheyStoodFor) {
  make_users();
  ASSERT_TRUE(store_.enable(writer()).ok());
  const auto log_in = [&] { store_.tokens().add("t.1", "u"); };
  log_in();
  ASSERT_TRUE(store_.grant_role(writer(), "u", "root").ok());
  EXPECT_TRUE(store_.tokens().find("t.1")) << "roles count at once, without a new login";
  ASSERT_TRUE(store_.change_password(writer(), "u", "$other").ok());
  EXPECT_FALSE(store_.tokens().find("t.1"));
  log_in();
  ASSERT_TRUE(store_.delete_user(writer(), "u").ok());
  EXPECT_FALSE(store_.tokens().find("t.1"));
  log_in();
  ASSERT_TRUE(store_.disable(writer()).ok());
  EXPECT_FALSE(store_.tokens().find("t.1"));
}

TEST_F(StoreTest, ARoleThatIsDeletedIsTakenFromItsHolders) {
  make_users();
  ASSERT_TRUE(store_.enable(writer()).ok());
  ASSERT_TRUE(store_.delete_role(writer(), "ru").ok());
  EXPECT_THAT(*store_.roles_of("u"), ::testing::ElementsAre("rz"));
  EXPECT_FALSE(store_.check_read(now("u"), "a", "").ok());
  ASSERT_TRUE(store_.add_role(writer(), "ru").ok());
  EXPECT_FALSE(store_.has_role("u", "ru"));
}

TEST_F(StoreTest, ARowThatIsNoneIsNamed) {
  writer().put(Bucket::kAuthUsers, "u", "\xff");
  writer().end();
  EXPECT_NE(store_.restore(*backend_->read()).message().find("\"u\" in bucket authUsers"),
            std::string::npos);
}

TEST_F(StoreTest, OnlyChangesThatCanRemoveAccessOutdateEarlierGrants) {
  make_users();
  auto outdates = [this, granted = store_.access_version()](const Status& change) mutable {
    EXPECT_TRUE(change.ok()) << change.to_string();
    return std::exchange(granted, store_.access_version()) < store_.oldest_valid_version();
  };
  const auto write = permission(authpb::Permission::WRITE, "a", "c");
  EXPECT_TRUE(outdates(store_.enable(writer())));
  EXPECT_FALSE(outdates(store_.add_user(writer(), "v", "$hash", false)));
  EXPECT_FALSE(outdates(store_.change_password(writer(), "u", "$other")));
  EXPECT_FALSE(outdates(store_.add_role(writer(), "rv")));
  EXPECT_FALSE(outdates(store_.grant_role(writer(), "v", "rv")));
  EXPECT_FALSE(outdates(store_.grant_permission(writer(), "rv", write)));
  EXPECT_TRUE(outdates(store_.grant_permission(writer(), "ru", write)));
  EXPECT_TRUE(outdates(store_.revoke_permission(writer(), "ru", "a", "c")));
  EXPECT_TRUE(outdates(store_.revoke_role(writer(), "u", "ru")));
  EXPECT_TRUE(outdates(store_.delete_role(writer(), "rz")));
  EXPECT_TRUE(outdates(store_.delete_user(writer(), "u")));
}

}  // namespace
}  // namespace gatehouse::auth
