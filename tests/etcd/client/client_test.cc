#include <gtest/gtest.h>

#include "etcd/client/pager.h"
#include "etcd/client/watch_reader.h"
#include "etcd/event_slicer.h"
#include "proto/rpc.pb.h"

namespace gatehouse::client {
namespace {

TEST(WatchReader, GivesTheSameResultWhereverThePartsEnd) {
  etcdserverpb::WatchResponse response;
  response.mutable_header()->set_revision(9);
  response.set_watch_id(300);
  response.set_cancel_reason("why");
  const std::string head = response.SerializeAsString();
  for (const int revision : {5, 5, 7}) {
    mvccpb::Event& event = *response.add_events();
    event.set_type(revision == 7 ? mvccpb::Event::DELETE : mvccpb::Event::PUT);
    event.mutable_kv()->set_key("key");
    event.mutable_kv()->set_mod_revision(revision);
    event.mutable_prev_kv()->set_mod_revision(2);
  }
  const std::string message = response.SerializeAsString();
  for (size_t step = 1; step <= message.size(); ++step) {
    std::string encoded = head;
    etcd::EventSlicer slicer;
    WatchReader with_events(message.size(), [&](const etcd::EventView& event) {
      while (!slicer.append(event, encoded, encoded.size() + step)) {
      }
      return true;
    });
    WatchReader without(message.size());
    for (WatchReader* reader : {&with_events, &without}) {
      for (size_t at = 0; at < message.size(); at += step) {
        ASSERT_TRUE(reader->feed(message.substr(at, step)));
      }
      const WatchSummary& s = reader->summary();
      EXPECT_EQ(std::tuple(s.header.revision, s.watch_id, s.reason, s.head_bytes),
                std::tuple(9, 300, "why", head.size()));
      EXPECT_EQ(std::tuple(s.events, s.first_revision, s.last_revision), std::tuple(3U, 5, 7));
    }
    EXPECT_EQ(encoded, message);
  }
  EXPECT_FALSE(WatchReader(message.size() - 1).feed(message));
}

TEST(Pager, ContinuesAfterTheLastKeyAtTheFirstRevision) {
  Pager pager({"a", "z"});
  etcdserverpb::RangeResponse page;
  page.set_more(true);
  page.mutable_header()->set_revision(4);
  std::string keys;
  const auto read = [&] {
    return pager.read(page.SerializeAsString(), [&](const auto& pair, auto) { keys += pair.key; })
        .ok();
  };
  EXPECT_FALSE(read()) << "an empty page would be requested forever";
  page.add_kvs()->set_key("b");
  ASSERT_TRUE(read());
  page.mutable_header()->set_revision(8);
  page.mutable_kvs(0)->set_key("c");
  ASSERT_TRUE(read());

  EXPECT_FALSE(pager.shrink(unavailable("no leader")));
  while (pager.shrink(resource_exhausted("too large"))) {
  }
  etcdserverpb::RangeRequest request;
  ASSERT_TRUE(request.ParseFromString(pager.request()));
  EXPECT_EQ(std::tuple(request.key(), request.range_end(), request.revision(), request.limit()),
            std::tuple(std::string("c\0", 2), "z", 4, 1));
  EXPECT_EQ(pager.max_response_bytes(), SIZE_MAX) << "one pair of any size must pass";

  EXPECT_FALSE(pager.done());
  page.clear_kvs();
  page.set_more(false);
  ASSERT_TRUE(read());
  EXPECT_TRUE(pager.done());
  EXPECT_EQ(keys, "bc");
}

}  // namespace
}  // namespace gatehouse::client
