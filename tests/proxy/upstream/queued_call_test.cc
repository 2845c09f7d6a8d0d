// What becomes of calls that wait for their turn.
#include <gtest/gtest.h>

#include <deque>

#include "common/base/client_memory.h"
#include "tests/proxy/upstream/cluster.h"

namespace gatehouse::upstream::testing {
namespace {

class QueuedCalls : public ::testing::Test {
 protected:
  static constexpr size_t kPlaces = queue::Limit::kCredit / queue::kListWeight;

  ~QueuedCalls() override { client_memory::configure({}); }

  // The member answers it after half_close().
  Recorder& list(const std::string& directory, std::optional<uint64_t> deadline_ms = {}) {
    etcdserverpb::RangeRequest request;
    request.set_key(directory);
    request.set_range_end("~");
    Recorder& recorder = calls_.emplace_back();
    rpc::CallOptions options{.metadata = usage::forwarded_metadata({}, directory)};
    options.deadline_ms = deadline_ms;
    cluster_.begin(recorder, kRead, "/etcdserverpb.KV/Range", options);
    recorder.call->send(request.SerializeAsString());
    cluster_.rig.sim.run_until_idle();
    return recorder;
  }

  Cluster cluster_;
  std::deque<Recorder> calls_;
};

TEST_F(QueuedCalls, KeepTheirDeadlines) {
  for (size_t i = 0; i < kPlaces; ++i) list("/a/");
  const Recorder& held = list("/a/", cluster_.rig.sim.now_ms() + 300);
  cluster_.rig.sim.advance(299);
  EXPECT_FALSE(held.finished());
  cluster_.rig.sim.advance(2);
  EXPECT_EQ(held.code(), StatusCode::kDeadlineExceeded);
  EXPECT_EQ(held.result->executed, rpc::Executed::kNo);
}

TEST_F(QueuedCalls, OfAHeavyClientLeaveMemoryToOthers) {
  client_memory::configure({.max_bytes = size_t{4} << 20});
  while (!list("/heavy/").finished()) ASSERT_LT(calls_.size(), 2000U);
  EXPECT_GT(calls_.size(), 900U);
  EXPECT_EQ(calls_.back().code(), StatusCode::kResourceExhausted);

  const size_t first = calls_.size();
  for (size_t i = 0; i < 4 * kPlaces; ++i) list("/light/");
  for (size_t i = first; i < calls_.size(); ++i) calls_[i].call->half_close();
  cluster_.rig.sim.advance(100);
  for (size_t i = first; i < calls_.size(); ++i) EXPECT_EQ(calls_[i].status(), "OK") << i;
}

}  // namespace
}  // namespace gatehouse::upstream::testing
