// Compactions that overtake watchers, on the real store.
#include "member/watch/compacted_history.h"

#include <gtest/gtest.h>

#include "tests/member/mvcc/store_for_test.h"
#include "tests/member/watch/rig.h"

namespace gatehouse::watch::testing {
namespace {

class OvertakenWatchers : public ::testing::Test {
 protected:
  // The revision of each event, or the negated compact_revision of a cancellation.
  using Revisions = std::vector<int64_t>;

  OvertakenWatchers() {
    client_.stream->create({.key = "k", .shape = {.prev_kv = true}});
    client_.stalled = true;
  }

  // By default, one event fills the client's window.
  void put(int count, size_t bytes = 300'000) {
    for (int i = 0; i < count; ++i) {
      const auto txn = store_->write();
      txn->put("k", std::string(bytes, 'v'), 0);
      txn->finish();
      std::vector<Change> changes = store_->publish();
      feed_.publish(std::move(changes), store_->read().revision());
    }
  }
  std::weak_ptr<const View> compact() {
    const std::shared_ptr<const View> before = store_->view();
    feed_.announce({before->revision(), before});
    store_.compact(before->revision());
    return before;
  }
  Revisions drain(Client& client) {
    do {
      client.read_all();
      sim_.advance(100);
    } while (client.unread > 0);
    Revisions seen;
    for (const auto& frame : client.take()) {
      if (frame.canceled()) seen.push_back(-frame.compact_revision());
      for (const mvccpb::Event& event : frame.events()) {
        seen.push_back(event.kv().mod_revision());
        EXPECT_EQ(event.has_prev_kv(), seen.back() > 2) << seen.back();
      }
    }
    return seen;
  }

  Status pin_;
  env::SimFileSystem files_;
  mvcc::StoreForTest store_{files_, nullptr, 10'000};
  env::SimExecutor sim_;
  WatchFeed feed_{1};
  WatchGroup group_{
      sim_,
      feed_,
      *store_,
      {.term = [] { return 1; }, .limit_pin = [this] { return [this] { return pin_; }; }}};
  Client client_{group_};
};

TEST_F(OvertakenWatchers, GetTheirEventsAcrossSeveralCompactions) {
  put(3);
  const auto first = compact();
  put(2, 3'000'000);
  const auto second = compact();
  put(1);
  sim_.advance(1000);
  EXPECT_EQ(drain(client_), (Revisions{2, 3, 4, 5, 6, 7}));
  EXPECT_TRUE(first.expired() && second.expired());
}

TEST_F(OvertakenWatchers, GetALargeRevisionThatWasCompactedBeforeTheLoopSawIt) {
  put(1, 5'000'000);
  put(1);
  compact();
  EXPECT_EQ(drain(client_), (Revisions{2, 3}));
}

TEST_F(OvertakenWatchers, DoNotIncludeOneThatIsCreatedAfterwards) {
  put(3);
  compact();
  sim_.advance(100);
  Client late(group_);
  late.stream->create({.key = "k", .start = 3});
  EXPECT_EQ(drain(late), Revisions{-4});
  EXPECT_EQ(drain(client_), (Revisions{2, 3, 4}));
}

TEST_F(OvertakenWatchers, AreCanceledIfTheyPinTooMuch) {
  put(3);
  const auto view = compact();
  pin_ = resource_exhausted("pinned");
  sim_.advance(100);
  EXPECT_TRUE(view.expired());
  EXPECT_EQ(drain(client_), (Revisions{2, -4}));
}

TEST_F(OvertakenWatchers, PinNothingOnceTheirViewHasExpired) {
  put(3);
  const auto first = compact();
  sim_.advance(CompactedHistory::kMaxAgeMs + 100);
  put(2);
  const auto second = compact();
  sim_.advance(100);
  EXPECT_TRUE(first.expired() && second.expired());
  EXPECT_EQ(drain(client_), (Revisions{2, -6}));
}

TEST_F(OvertakenWatchers, PinNothingAfterLeaving) {
  put(3);
  const auto view = compact();
  sim_.advance(100);
  EXPECT_FALSE(view.expired());
  client_.stream->create({.key = "other"});
  client_.stream->cancel(0);
  sim_.advance(100);
  EXPECT_TRUE(view.expired());
}

}  // namespace
}  // namespace gatehouse::watch::testing
