#include "proxy/mirror/feed_events.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "common/base/client_memory.h"
#include "proto/rpc.pb.h"

namespace gatehouse::mirror {
namespace {

class EventApplierTest : public ::testing::Test {
 protected:
  // Fills the store at revision 2, and returns a response that deletes everything at 3.
  std::string fill(int keys, size_t last_value_bytes = 0) {
    Tree tree;
    etcdserverpb::WatchResponse response;
    for (int i = 0; i < keys; ++i) {
      mvccpb::Event& event = *response.add_events();
      event.set_type(mvccpb::Event::DELETE);
      event.mutable_kv()->set_key(std::to_string(i));
      event.mutable_kv()->set_mod_revision(2);
      if (i == keys - 1) event.mutable_kv()->mutable_value()->resize(last_value_bytes);
      tree.put(EntryRef::parse(event.kv().SerializeAsString()));
      event.mutable_kv()->clear_value();
      event.mutable_kv()->set_mod_revision(3);
    }
    store.reset(std::move(tree), 2);
    return response.SerializeAsString();
  }

  Store store;
  std::vector<std::shared_ptr<const Step>> steps;
};

TEST_F(EventApplierTest, AnInterruptedRevisionIsInvisibleAndCanBeRepeated) {
  const std::string response = fill(100);
  ASSERT_TRUE(EventApplier(store, response.size()).feed(response.substr(0, response.size() / 2)));
  store.discard();

  EventApplier applier(store, response.size());
  for (const char& byte : response) ASSERT_TRUE(applier.feed({&byte, 1}));
  EXPECT_EQ(store.view()->tree.size(), 100u);
  store.publish(applier.response().last_revision);
  EXPECT_EQ(store.view()->tree.size(), 0u);
  ASSERT_TRUE(store.steps(3, 1, steps));
  EXPECT_EQ(steps.at(0)->changes.size(), 100u);
  EXPECT_EQ(store.bytes(), steps[0]->kept_bytes);
}

TEST_F(EventApplierTest, ARevisionBeyondTheWindowChargesOnlyWhatReadersKeep) {
  const std::string response = fill(50'000, Store::kMaxWindowBytes);
  const size_t held = client_memory::held_bytes();
  const EntryRef kept = store.view()->tree.get("7");
  ASSERT_TRUE(EventApplier(store, response.size()).feed(response));
  store.publish(3);
  EXPECT_EQ(store.bytes(), 0u);
  EXPECT_FALSE(store.steps(3, 1, steps));
  EXPECT_GT(client_memory::held_bytes(), held);
  EXPECT_LT(client_memory::held_bytes(), held + 100);
}

}  // namespace
}  // namespace gatehouse::mirror
