// Revisions that are streamed to their watchers, on the real store.
#include <gtest/gtest.h>

#include "tests/member/mvcc/store_for_test.h"
#include "tests/member/watch/rig.h"

namespace gatehouse::watch::testing {
namespace {

struct DeletedKeys {
  int count;
  size_t value_bytes;
};

class LargeRevisions : public ::testing::TestWithParam<DeletedKeys> {
 protected:
  static constexpr int64_t kDeletion = 3;
  static constexpr size_t kFragmentBytes = 700'000;

  LargeRevisions() {
    const auto txn = store_->write();
    for (int i = 0; i < keys_; ++i) txn->put(key(i), value(i), 0);
    txn->finish();
    publish();
  }

  static std::string key(int i) { return "k" + std::to_string(100'000 + i); }
  static std::string value(int i) { return std::string(GetParam().value_bytes, 'v') + key(i); }
  static WatchRequest all() { return {.key = "k", .end = "l", .shape = {.prev_kv = true}}; }

  void publish() {
    std::vector<Change> changes = store_->publish();
    feed_.publish(std::move(changes), store_->read().revision(), store_->view());
    sim_.run_until_idle();
  }
  void put(const std::string& name) {
    const auto txn = store_->write();
    txn->put(name, "new", 0);
    txn->finish();
    publish();
  }
  // The client stops reading within the deletion.
  void delete_all() {
    client_.take();
    client_.stalled = true;
    const auto txn = store_->write();
    txn->delete_range("k", "l");
    txn->finish();
    publish();
  }
  std::vector<etcdserverpb::WatchResponse> drain() {
    do {
      client_.read_all();
      sim_.advance(30);
    } while (client_.unread > 0);
    return client_.take();
  }
  // Returns the number of the next key.
  static int expect_deletions(const etcdserverpb::WatchResponse& frame, int next = 0) {
    EXPECT_EQ(frame.header().revision(), kDeletion);
    for (const mvccpb::Event& event : frame.events()) {
      if (event.type() != mvccpb::Event::DELETE || event.kv().key() != key(next) ||
          event.kv().mod_revision() != kDeletion || event.prev_kv().value() != value(next)) {
        ADD_FAILURE() << "wrong event for " << key(next);
        break;
      }
      ++next;
    }
    return next;
  }

  const int keys_ = GetParam().count;
  Status pin_;
  env::SimFileSystem files_;
  mvcc::StoreForTest store_{files_, nullptr, 10'000};
  env::SimExecutor sim_;
  WatchFeed feed_{1};
  WatchGroup group_{sim_,
                    feed_,
                    *store_,
                    {.term = [] { return 1; },
                     .fragment_bytes = kFragmentBytes,
                     .limit_pin = [this] { return [this] { return pin_; }; }}};
  Client client_{group_};
};

TEST_P(LargeRevisions, OneResponseThatNothingOvertakes) {
  client_.stream->create(all());
  client_.stream->create({.key = "other"});
  delete_all();
  put("other");
  client_.stream->request_progress();
  client_.stream->cancel(0);
  ASSERT_TRUE(store_.backend().commit().ok());
  publish();
  const auto frames = drain();
  ASSERT_EQ(frames.size(), 4u);
  EXPECT_EQ(expect_deletions(frames[0]), keys_);
  EXPECT_FALSE(frames[0].fragment());
  EXPECT_EQ(frames[1].events(0).kv().key(), "other");
  EXPECT_EQ(frames[2].watch_id(), etcd::kNoWatchId);
  EXPECT_TRUE(frames[3].canceled());
  EXPECT_LT(client_.most_unread, 2 * client_.window);
}

TEST_P(LargeRevisions, FragmentsFromHistory) {
  delete_all();
  put(key(0));
  WatchRequest request = all();
  request.start = kDeletion;
  request.fragment = true;
  client_.stream->create(request);
  const auto frames = drain();
  ASSERT_GT(frames.size(), 3u);
  int next = 0;
  for (size_t i = 1; i + 1 < frames.size(); ++i) {
    next = expect_deletions(frames[i], next);
    EXPECT_EQ(frames[i].fragment(), next < keys_);
    EXPECT_LT(frames[i].ByteSizeLong(), kFragmentBytes);
  }
  EXPECT_EQ(next, keys_);
  EXPECT_EQ(frames.back().events(0).kv().value(), "new");
}

TEST_P(LargeRevisions, RangesAndFiltersApply) {
  client_.stream->create({.key = "k", .end = "l", .shape = {.no_delete = true}});
  client_.stream->create({.key = key(1), .end = key(keys_ - 1), .shape = {.prev_kv = true}});
  client_.stream->create({.key = key(keys_ - 1), .shape = {.prev_kv = true}});
  delete_all();
  const auto frames = drain();
  ASSERT_EQ(frames.size(), 2u);
  EXPECT_EQ(expect_deletions(frames[0], 1), keys_ - 1);
  EXPECT_EQ(expect_deletions(frames[1], keys_ - 1), keys_);
}

TEST_P(LargeRevisions, ACompactionChangesNothingThatIsQueued) {
  client_.stream->create(all());
  client_.stream->create(all());
  delete_all();
  put("other");
  store_.compact(kDeletion + 1);
  const auto frames = drain();
  ASSERT_EQ(frames.size(), 2u);
  for (const auto& frame : frames) EXPECT_EQ(expect_deletions(frame), keys_);
  EXPECT_EQ(group_.synced_watchers(), 2u);
}

TEST_P(LargeRevisions, OnlyACompactedRevisionCanPinTooMuch) {
  pin_ = resource_exhausted("pinned");
  client_.stream->create(all());
  delete_all();
  const std::weak_ptr<const View> first = store_->view();
  put("other");
  sim_.advance(1000);
  EXPECT_TRUE(first.expired());
  EXPECT_TRUE(client_.aborted.ok());
  store_.compact(kDeletion);
  sim_.advance(1000);
  EXPECT_EQ(client_.aborted, unavailable("pinned"));
  EXPECT_TRUE(drain().empty());
}

INSTANTIATE_TEST_SUITE_P(ManyOrLargeValues, LargeRevisions,
                         ::testing::Values(DeletedKeys{50'000, 1}, DeletedKeys{20, 300'000}),
                         [](const auto& each) { return std::to_string(each.param.count); });

}  // namespace
}  // namespace gatehouse::watch::testing
