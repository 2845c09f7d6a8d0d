// Large transfers on slow and on long links.
#include <gtest/gtest.h>

#include <list>

#include "common/base/client_memory.h"
#include "tests/common/rpc/rig.h"

namespace gatehouse::rpc {
namespace {

struct Transfer : ::testing::Test {
  static constexpr uint64_t kSilenceMs = 1000;
  static constexpr uint64_t kRoundTripMs = 100;
  static constexpr size_t kMiB = size_t{1} << 20;
  static constexpr size_t kFast = 64 * kMiB;
  static constexpr size_t kSlow = 2048;

  ~Transfer() override { client_memory::configure({}); }

  void connect(size_t bytes_in_transit) {
    rig.network.set_link({.delay_ms = kRoundTripMs / 2, .window_bytes = bytes_in_transit});
    channel = rig.subchannel("server:1");
    finish(start("Unary", "warm"));
  }
  testing::Recorder& start(const std::string& method, const std::string& request,
                           bool permanent = false) {
    testing::Recorder& recorder = calls.emplace_back();
    rig.begin(*channel, recorder, "/test.Echo/" + method,
              {.max_silence_ms = kSilenceMs, .permanent = permanent});
    recorder.call->send(request);
    recorder.call->half_close();
    return recorder;
  }
  // Returns the simulated time that it took.
  uint64_t finish(const testing::Recorder& recorder, StatusCode expected = StatusCode::kOk) {
    uint64_t took_ms = 0;
    for (; !recorder.finished() && took_ms < 600'000; took_ms += 10) rig.sim.advance(10);
    EXPECT_EQ(recorder.code(), expected) << recorder.status();
    return took_ms;
  }

  testing::Rig rig;
  testing::Host& host = rig.host("server:1");
  std::unique_ptr<Subchannel> channel;
  std::list<testing::Recorder> calls;
};

TEST_F(Transfer, OutlastsTheLimitWhileItsResponseArrives) {
  connect(kSlow);
  EXPECT_GT(finish(start("List", "1 500000")), 5 * kSilenceMs);
}

TEST_F(Transfer, OutlastsTheLimitWhileItsRequestLeaves) {
  connect(32 * kSlow);
  EXPECT_GT(finish(start("Collect", std::string(2'000'000, 'x'))), kSilenceMs);
}

TEST_F(Transfer, WaitsBehindAnotherCallsData) {
  connect(kSlow);
  start("List", "1 500000");
  rig.sim.advance(2 * kRoundTripMs);
  EXPECT_GT(finish(start("Unary", "small")), kSilenceMs);
}

TEST_F(Transfer, EndsWhenItStopsHalfway) {
  connect(kSlow);
  const testing::Recorder& list = start("List", "1 500000");
  rig.sim.advance(3 * kSilenceMs);
  ASSERT_FALSE(list.finished());
  rig.network.partition("client", "server:1");
  EXPECT_LT(finish(list, StatusCode::kDeadlineExceeded), 2 * kSilenceMs);
}

TEST_F(Transfer, IsNotKeptAliveByCallsThatOvertakeIt) {
  connect(kFast);
  const testing::Recorder& hung = start("Hang", "");
  for (uint64_t ms = 0; ms <= kSilenceMs;) ms += finish(start("List", "1 50000"));
  EXPECT_EQ(hung.code(), StatusCode::kDeadlineExceeded);
}

TEST_F(Transfer, FillsALongLink) {
  connect(kFast);
  EXPECT_LT(finish(start("List", "1600 32768")), 12 * kRoundTripMs);
}

TEST_F(Transfer, AStreamOnASlowLinkHasLittleInFlight) {
  connect(4 * kSlow);
  testing::Recorder& list = start("List", "100000 32768");
  rig.sim.advance(100 * kRoundTripMs);
  ASSERT_GT(list.bytes, kMiB / 2);
  list.reading = false;
  rig.sim.advance(500 * kRoundTripMs);
  EXPECT_LT(host.state.listed * 32768 - list.bytes, kMiB);
}

TEST_F(Transfer, APermanentStreamGetsAWideWindowWithoutABurst) {
  connect(4 * kSlow);
  testing::Recorder& list = start("List", "100000 32768", /*permanent=*/true);
  rig.sim.advance(100 * kRoundTripMs);
  list.reading = false;
  rig.sim.advance(500 * kRoundTripMs);
  EXPECT_GT(host.state.listed * 32768 - list.bytes, kMiB);
}

TEST_F(Transfer, FillsALongLinkAfterASlowStart) {
  connect(kFast);
  testing::Recorder& list = start("List", "1600 32768");
  list.reading = false;
  for (int i = 0; i < 10; ++i) {
    rig.sim.advance(10 * kRoundTripMs);
    list.call->want_message();
  }
  ASSERT_LT(list.bytes, kMiB);
  list.reading = true;
  list.call->want_message();
  EXPECT_LT(finish(list), 12 * kRoundTripMs);
}

TEST_F(Transfer, StreamsThatPauseAtFullSpeedHoldABoundedAmount) {
  constexpr size_t kStreams = 4;
  client_memory::configure(client_memory::bounds_for(256 * kMiB, 0));
  connect(kFast);
  for (size_t i = 0; i < kStreams; ++i) start("List", "100000 32768");
  rig.sim.advance(6 * kRoundTripMs);
  size_t read_bytes = 0;
  for (testing::Recorder& each : calls) {
    each.reading = false;
    read_bytes += each.bytes;
  }
  rig.sim.advance(10 * kRoundTripMs);
  EXPECT_LT(host.state.listed * 32768 - read_bytes,
            client_memory::max_bytes() / 8 + kStreams * kMiB);
}

}  // namespace
}  // namespace gatehouse::rpc
