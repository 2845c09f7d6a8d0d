// What a member asks others before it is one of them.
#include "member/transport/fetch.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/member/transport/rig.h"

namespace gatehouse::transport {
namespace {

using ::testing::HasSubstr;
using namespace testing;  // NOLINT: the rig

class CountingDialer final : public net::Dialer {
 public:
  explicit CountingDialer(net::Dialer& dialer) : dialer_(dialer) {}
  std::unique_ptr<net::Dial> dial(const std::string& address, Done done) override {
    ++dials;
    return dialer_.dial(address, std::move(done));
  }
  int dials = 0;

 private:
  net::Dialer& dialer_;
};

class FetchTest : public ::testing::Test {
 protected:
  FetchTest() : member(net, 1), dialer(net.network.dialer("joiner", net.sim)) {}

  std::optional<Result<Fetched>> ask(std::vector<std::string> urls, const std::string& path,
                                     const FetchOptions& options = {}, uint64_t wait_ms = 10'000) {
    std::optional<Result<Fetched>> result;
    const auto under_way =
        fetch(net.sim, pool, std::move(urls), path, options,
              [&](Result<Fetched> fetched) { result.emplace(std::move(fetched)); });
    EXPECT_FALSE(result.has_value()) << "from a later turn";
    net.sim.advance(wait_ms);
    return result;
  }

  Net net;
  Member member;
  std::unique_ptr<net::Dialer> dialer;
  CountingDialer counted{*dialer};
  ConnectionPool pool{net.sim, counted};
  std::vector<std::unique_ptr<env::ByteStream>> mute;
};

TEST_F(FetchTest, TheFirstThatAnswers) {
  net.network.listen("http://mute:1", net.sim, [this](std::unique_ptr<env::ByteStream> stream) {
    mute.push_back(std::move(stream));
  });
  auto result = ask({"http://nobody:1", "http://mute:1", url_of(1)}, "/members");
  mute.clear();
  ASSERT_TRUE(result && result->ok());
  EXPECT_EQ((*result)->url, url_of(1));
  EXPECT_EQ((*result)->cluster_id, kCluster);
  EXPECT_EQ((*result)->body, "[{\"id\":1}]\n");
  EXPECT_EQ((*ask({url_of(1)}, "/version"))->body, R"({"etcdserver":"3.7.1"})");
  EXPECT_EQ((*ask({url_of(1)}, "/downgrade/enabled"))->body, "false");
}

TEST_F(FetchTest, RequestsShareAConnectionUntilItHasBeenIdle) {
  for (int i = 0; i < 20; ++i) EXPECT_TRUE(ask({url_of(1)}, "/version", {}, 1'000)->ok());
  EXPECT_EQ(counted.dials, 1);
  // The URL with a connection comes first.
  EXPECT_TRUE(ask({"http://nobody:1", url_of(1)}, "/members", {}, kMaxIdleMs + 500)->ok());
  EXPECT_EQ(counted.dials, 1);
  EXPECT_FALSE(pool.has_idle(url_of(1)));
  EXPECT_TRUE(ask({url_of(1)}, "/version")->ok());
  EXPECT_EQ(counted.dials, 2);
}

TEST_F(FetchTest, NobodyAnswers) {
  for (const auto& urls : std::vector<std::vector<std::string>>{
           {}, {"http://nobody:1"}, {"http://nobody:1", "not an address"}}) {
    const auto result = ask(urls, "/members");
    ASSERT_TRUE(result.has_value());
    EXPECT_EQ(result->status().code(), StatusCode::kUnavailable);
  }
  EXPECT_THAT(ask({url_of(1)}, "/nothing")->status().message(), HasSubstr("404"));
  EXPECT_THAT(ask({url_of(1)}, "/version", {.needs_cluster_id = true})->status().message(),
              HasSubstr("cluster ID"));
  EXPECT_THAT(ask({url_of(1)}, "/version", {.max_body_bytes = 5})->status().message(),
              HasSubstr("too large"));
}

// Another cluster may have come to listen where the member was.
TEST_F(FetchTest, WhoIsNotMeantDoesNotAnswer) {
  const auto ask_for = [this](const Addressee& to, const std::string& path) {
    std::optional<Result<Fetched>> result;
    const auto under_way = fetch(net.sim, pool, {url_of(1)}, Question{.path = path, .to = to}, {},
                                 [&](const Result<Fetched>& fetched) { result.emplace(fetched); });
    net.sim.advance(10'000);
    return result->ok() ? "" : result->status().message();
  };
  EXPECT_EQ(ask_for({kCluster, 1}, "/version"), "");
  EXPECT_THAT(ask_for({kCluster, 2}, "/version"), HasSubstr("412"));
  EXPECT_THAT(ask_for({kCluster + 1, 1}, "/version"), HasSubstr("412"));
  // Which does not look whom it is asked for, and says who it is.
  EXPECT_THAT(ask_for({kCluster + 1, 1}, "/members"), HasSubstr("the response is from cluster"));
}

TEST_F(FetchTest, TheWrongServerLosesItsConnectionAndIsNotBelieved) {
  for (const Question& question : std::vector<Question>{
           {.path = "/leases", .method = "POST", .to = {kCluster, 2}},
           {.path = "/members/hashkv", .to = {kCluster + 1, 1}},
           {.path = "/members/promote/3", .method = "POST", .answers = {412}, .to = {kCluster, 2}},
           {.path = "/members", .to = {kCluster + 1, 1}},
           {.path = "/an/error/from/anybody", .to = {kCluster, 2}}}) {
    Status status;
    const auto request = fetch(net.sim, pool, {url_of(1)}, question, {},
                               [&](const Result<Fetched>& fetched) { status = fetched.status(); });
    net.sim.advance(100);
    EXPECT_EQ(status.code(), StatusCode::kUnavailable) << question.path;
    EXPECT_EQ(member.connections(), 0U) << question.path;
  }
}

// A change of leader must not cost a connection for each refused renewal.
TEST_F(FetchTest, AnErrorOfTheRightMemberKeepsTheConnection) {
  member.hold_replies = true;
  const auto request = fetch(net.sim, pool, {url_of(1)},
                             Question{.path = "/leases", .method = "POST", .to = {kCluster, 1}}, {},
                             [](const Result<Fetched>& fetched) { EXPECT_FALSE(fetched.ok()); });
  net.sim.advance(100);
  member.held_replies.at(0)({.status = 400, .body = "not a primary lessor\n"});
  net.sim.advance(100);
  EXPECT_TRUE(pool.has_idle(url_of(1)));
}

TEST_F(FetchTest, RetiredConnectionsFinishTheirRequestAndClose) {
  member.hold_replies = true;
  bool answered = false;
  const auto request = fetch(net.sim, pool, {url_of(1)}, "/downgrade/enabled", {},
                             [&](const Result<Fetched>& fetched) { answered = fetched.ok(); });
  EXPECT_TRUE(ask({url_of(1)}, "/version", {}, 100)->ok());
  EXPECT_EQ(member.connections(), 2U);
  pool.retire(url_of(1));
  member.held_replies.at(0)({.body = "false"});
  net.sim.advance(100);
  EXPECT_TRUE(answered);
  EXPECT_EQ(member.connections(), 0U);
  EXPECT_TRUE(ask({url_of(1)}, "/version", {}, 100)->ok());
  EXPECT_TRUE(pool.has_idle(url_of(1)));
}

TEST_F(FetchTest, GivenUpItSaysNothing) {
  net.network.set_link({.delay_ms = 5});
  for (const uint64_t after_ms : {0, 1, 7, 12}) {  // not begun, dialling, asked, ...
    auto under_way = fetch(net.sim, pool, {url_of(1)}, "/members", {},
                           [](Result<Fetched>) { ADD_FAILURE() << "it was given up"; });
    if (after_ms > 0) net.sim.advance(after_ms);
    under_way.reset();
    net.sim.advance(5'000);
  }
  // And inside its own callback.
  std::unique_ptr<Fetch> itself;
  int calls = 0;
  itself = fetch(net.sim, pool, {url_of(1)}, "/members", {}, [&](const Result<Fetched>&) {
    ++calls;
    itself.reset();
  });
  net.sim.advance(5'000);
  EXPECT_EQ(calls, 1);
}

}  // namespace
}  // namespace gatehouse::transport
