#include "proxy/layer4/forwarder.h"

#include <gtest/gtest.h>

#include <list>
#include <string>
#include <vector>

#include "tests/common/sim/executor.h"
#include "tests/common/sim/memory_network.h"
#include "tests/proxy/layer4/party_for_test.h"

namespace gatehouse::layer4 {
namespace {

class ForwarderTest : public ::testing::Test {
 protected:
  ForwarderTest() {
    for (const char* address : {"a:1", "b:1"}) serve(address);
  }
  ~ForwarderTest() override {
    forwarder_.close_all();
    executor_.run_until_idle();
  }

  // A member that says its name.
  void serve(const std::string& address) {
    network_.listen(address, executor_, [this, address](std::unique_ptr<env::ByteStream> stream) {
      members_.emplace_back(std::move(stream));
      members_.back().stream->write(address);
    });
  }
  Party& client() {
    net::StreamPair pair = net::make_memory_pair(executor_, executor_);
    forwarder_.accept(std::move(pair.second));
    clients_.emplace_back(std::move(pair.first));
    executor_.advance(10);
    return clients_.back();
  }

  env::SimExecutor executor_;
  metrics::Registry registry_;
  const Metrics metrics_{registry_};
  net::MemoryNetwork network_{1};
  const std::unique_ptr<net::Dialer> dialer_ = network_.dialer("gateway", executor_, 1000);
  Endpoints endpoints_{{{"a:1"}, {"b:1"}}};
  std::list<Party> members_;
  std::list<Party> clients_;
  Forwarder forwarder_{executor_, *dialer_, endpoints_, metrics_, {.retry_ms = 5000}, log::Logger()};
};

TEST_F(ForwarderTest, InTurn) {
  EXPECT_EQ(client().heard, "a:1");
  EXPECT_EQ(client().heard, "b:1");
  EXPECT_EQ(client().heard, "a:1");
  EXPECT_EQ(metrics_.open.value(), 3);
  EXPECT_EQ(metrics_.connections.with({"a:1"}).value(), 2U);
}

TEST_F(ForwarderTest, AMemberThatIsAwayIsLeftOutAndComesBack) {
  network_.close("a:1");
  for (int i = 0; i < 4; ++i) EXPECT_EQ(client().heard, "b:1");
  EXPECT_EQ(metrics_.dial_failures.with({"a:1"}).value(), 1U) << "others do not run into it";
  EXPECT_FALSE(endpoints_.in_use(0));
  executor_.advance(5000);
  EXPECT_FALSE(endpoints_.in_use(0)) << "the probe failed";
  serve("a:1");
  executor_.advance(5000);
  EXPECT_TRUE(endpoints_.in_use(0));
  EXPECT_NE(client().heard, client().heard);
}

TEST_F(ForwarderTest, AClientNeedNotWaitForTheProbe) {
  network_.close("a:1");
  network_.close("b:1");
  EXPECT_TRUE(client().ended || clients_.back().broken) << "closed: nobody is there";
  EXPECT_EQ(metrics_.refused.value(), 1U);
  EXPECT_FALSE(endpoints_.any_in_use());
  serve("b:1");
  EXPECT_EQ(client().heard, "b:1");
  EXPECT_TRUE(endpoints_.in_use(1));
}

TEST_F(ForwarderTest, DrainedWhenTheLastConnectionHasEnded) {
  Party& one = client();
  bool drained = false;
  forwarder_.drain([&] { drained = true; });
  executor_.advance(1000);
  EXPECT_FALSE(drained);
  one.stream->finish_writing();
  members_.back().stream->finish_writing();
  executor_.advance(1000);
  EXPECT_TRUE(drained);
  EXPECT_EQ(metrics_.open.value(), 0);
}

TEST_F(ForwarderTest, CutOff) {
  Party& one = client();
  bool drained = false;
  forwarder_.drain([&] { drained = true; });
  forwarder_.close_all();
  executor_.advance(1000);
  EXPECT_TRUE(drained);
  EXPECT_TRUE(one.ended || one.broken);
}

}  // namespace
}  // namespace gatehouse::layer4
