// How a configured mirror is fed: whom it may serve, and what follows when its watch ends.
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "etcd/errors.h"
#include "proxy/upstream/account.h"
#include "tests/proxy/api/fake_member.h"
#include "tests/proxy/api/small_proxy.h"
#include "tests/proxy/api/watch_client.h"

namespace gatehouse::proxy::api::testing {
namespace {

class FeedTest : public ::testing::Test {
 protected:
  FeedTest() {
    rpc::Server& server = rig_.host(kMember).server;
    member_.add_to(server);
    rpc::add_unary<etcdserverpb::AuthenticateRequest, etcdserverpb::AuthenticateResponse>(
        server, "etcdserverpb.Auth", "Authenticate", [this](auto&, const auto&, auto& response) {
          response.set_token(token_);
          return token_.empty() ? etcd::errors::kAuthNotEnabled.status() : Status();
        });
    member_.authorize = [this](const rpc::Metadata& metadata, const mirror::KeyRange&) {
      const auto token = rpc::find(metadata, "token");
      if (!token) return anonymous_;
      return token == token_ ? Status() : etcd::errors::kInvalidToken.status();
    };
    member_.put("/m/k", "old");
  }

  void start(upstream::Account* account = nullptr, size_t max_bytes = 8 << 20) {
    const mirror::MirrorsOptions options{.prefixes = {"/m/"}, .max_bytes = max_bytes};
    proxy_ = std::make_unique<SmallProxy>(rig_, options, nullptr, account);
    rig_.sim.advance(3000);
  }
  mirror::Mirror& the_mirror() { return **proxy_->mirrors.list()->begin(); }
  std::string mirrored_value() {
    const auto view = the_mirror().store.view();
    const auto* const entry = view->tree.find("/m/k");
    return entry == nullptr ? "absent" : std::string(entry->value());
  }
  void add_large_keys() {
    for (int i = 0; i < 20; ++i) member_.put("/m/" + std::to_string(i), std::string(100'000, 'v'));
    rig_.sim.advance(1000);
  }
  void remove_large_keys() {
    for (int i = 0; i < 20; ++i) member_.remove("/m/" + std::to_string(i));
    rig_.sim.advance(60'000);
  }
  void write_unseen(const std::string& value) {
    member_.lose_next_event();
    member_.put("/m/k", value);
  }

  FakeMember member_;
  rpc::testing::Rig rig_;
  std::string token_;  // empty while authentication is off
  Status anonymous_;   // the answer to requests without a token
  upstream::Account account_{"proxy", "pw"};
  std::unique_ptr<SmallProxy> proxy_;
};

TEST_F(FeedTest, KeysListedWithAnAccountAreClosedUntilAnAnonymousCheckSucceeds) {
  token_ = "t";
  account_.set_token(token_);
  anonymous_ = unavailable("no answer");
  start(&account_);
  ASSERT_EQ(mirrored_value(), "old");
  EXPECT_FALSE(the_mirror().serving());
  anonymous_ = Status();
  rig_.sim.advance(3000);
  EXPECT_TRUE(the_mirror().serving());
}

TEST_F(FeedTest, ACheckFromBeforeAListWithAnAccountDoesNotOpenIt) {
  start(&account_, /*max_bytes=*/1 << 20);
  ASSERT_TRUE(the_mirror().serving());
  add_large_keys();
  token_ = "t";
  account_.set_token(token_);
  anonymous_ = unavailable("no answer");
  remove_large_keys();
  ASSERT_EQ(mirrored_value(), "old");
  EXPECT_FALSE(the_mirror().serving());
}

TEST_F(FeedTest, AWatchThatResumesWithAnAccountClosesTheMirror) {
  start(&account_);
  ASSERT_TRUE(the_mirror().serving());
  token_ = "t";
  account_.set_token(token_);
  anonymous_ = unavailable("no answer");
  member_.end_watch_streams(unavailable("restarting"));
  member_.put("/m/k", "secret");
  rig_.sim.advance(3000);
  EXPECT_EQ(mirrored_value(), "secret");
  EXPECT_FALSE(the_mirror().serving());
}

TEST_F(FeedTest, EventsWaitWhileAuthenticationMayHaveBeenEnabled) {
  start();
  anonymous_ = unavailable("no answer");
  rig_.sim.advance(5000);
  member_.put("/m/k", "new");
  rig_.sim.advance(3000);
  EXPECT_EQ(mirrored_value(), "old");
  anonymous_ = Status();
  rig_.sim.advance(3000);
  EXPECT_EQ(mirrored_value(), "new");
}

TEST_F(FeedTest, ADeniedListIsLoggedOnceAndTriedAgain) {
  anonymous_ = etcd::errors::kUserEmpty.status();
  start();
  rig_.sim.advance(30'000);
  EXPECT_EQ(the_mirror().state(), mirror::State::kDenied);
  EXPECT_EQ(proxy_->log.count("do not let the proxy read"), 1U);
  EXPECT_EQ(proxy_->log.count("mirror is not fed"), 0U);
  anonymous_ = Status();
  rig_.sim.advance(30'000);
  EXPECT_TRUE(the_mirror().serving());
}

TEST_F(FeedTest, ACompactedWatchIsFollowedByAList) {
  start();
  write_unseen("new");
  etcdserverpb::WatchResponse compacted;
  compacted.set_compact_revision(member_.revision);
  member_.cancel_watchers(compacted);
  rig_.sim.advance(5000);
  EXPECT_EQ(mirrored_value(), "new");
  EXPECT_EQ(proxy_->metrics.reloads.value(), 2U);
  EXPECT_EQ(proxy_->metrics.lost_events.value(), 0U);
}

TEST_F(FeedTest, AResponseBeyondTheSizeLimitIsFollowedByAList) {
  start();
  write_unseen("large");
  member_.end_watch_streams(Status(StatusCode::kResourceExhausted, "message larger than max"));
  rig_.sim.advance(5000);
  EXPECT_EQ(mirrored_value(), "large");
  EXPECT_EQ(proxy_->metrics.lost_events.value(), 0U);
}

TEST_F(FeedTest, EventsOfAnotherClusterAreNotPublished) {
  start();
  const int64_t before = the_mirror().store.revision();
  ++member_.cluster_id;
  member_.put("/m/k", "foreign");
  rig_.sim.run_until_idle();
  EXPECT_EQ(proxy_->metrics.histories_lost.value(), 1U);
  EXPECT_EQ(the_mirror().store.revision(), before);
}

TEST_F(FeedTest, AWatchWhoseTokenHasExpiredIsCreatedAgainAfterALogin) {
  token_ = "first";
  anonymous_ = etcd::errors::kUserEmpty.status();
  start(&account_);
  token_ = "second";
  etcdserverpb::WatchResponse expired;
  expired.set_cancel_reason(etcd::errors::kInvalidToken.status().message());
  member_.cancel_watchers(expired);
  member_.put("/m/k", "new");
  rig_.sim.advance(3000);
  EXPECT_EQ(mirrored_value(), "new");
  EXPECT_EQ(proxy_->metrics.reloads.value(), 1U);
  EXPECT_EQ(proxy_->metrics.upstream_watches.value(), 1);
  proxy_->keeper.reset();
  EXPECT_EQ(proxy_->metrics.upstream_watches.value(), 0);
}

TEST_F(FeedTest, AMemberThatReservesStatusForRootIsTakenForAnOldOne) {
  member_.status_refusal = etcd::errors::kPermissionDenied.status();
  start();
  EXPECT_EQ(the_mirror().version(), 3'006'000);
}

TEST_F(FeedTest, AMirrorThatOutgrowsItsMemoryReturnsWhenTheKeysHaveGone) {
  start(nullptr, /*max_bytes=*/1 << 20);
  add_large_keys();
  EXPECT_EQ(the_mirror().state(), mirror::State::kTooLarge);
  EXPECT_EQ(proxy_->log.count("over --mirror-max-bytes"), 1U);
  EXPECT_EQ(proxy_->read("/m/k").response.kvs(0).value(), "old");
  remove_large_keys();
  EXPECT_TRUE(the_mirror().serving());
}

TEST_F(FeedTest, WatchersDoNotWaitForEverForAListThatIsTooLarge) {
  start(nullptr, /*max_bytes=*/1 << 20);
  WatchClient client(rig_, *proxy_);
  client.create("/m/k");
  rig_.sim.advance(1000);
  ASSERT_EQ(proxy_->metrics.mirror_watchers.value(), 1);
  rig_.network.reset_all(kMember);
  --member_.revision;
  member_.put("/m/k", "restored");
  add_large_keys();
  rig_.sim.advance(10'000);
  ASSERT_EQ(the_mirror().state(), mirror::State::kTooLarge);
  EXPECT_GT(client.responses().back().compact_revision(), 0);
}

}  // namespace
}  // namespace gatehouse::proxy::api::testing
