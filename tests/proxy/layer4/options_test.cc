#include "proxy/layer4/options.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace gatehouse::layer4 {
namespace {

using std::chrono::milliseconds;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::StartsWith;
using Words = std::vector<std::string_view>;

Options options(Words words) {
  words.insert(words.begin(), "start");
  const ParsedOptions parsed = parse_options(words);
  const auto* exit = std::get_if<config::Exit>(&parsed);
  if (exit != nullptr) ADD_FAILURE() << exit->text;
  return exit != nullptr ? Options() : std::get<Options>(parsed);
}

config::Exit ending(const Words& words) {
  const ParsedOptions parsed = parse_options(words);
  const auto* exit = std::get_if<config::Exit>(&parsed);
  if (exit == nullptr) ADD_FAILURE() << "it was taken";
  return exit != nullptr ? *exit : config::Exit();
}

TEST(GatewayOptions, Defaults) {
  const Options o = options({});
  EXPECT_EQ(o.listen_address.to_string(), "127.0.0.1:23790");
  EXPECT_THAT(o.endpoints, ElementsAre("127.0.0.1:2379"));
  EXPECT_EQ(o.retry_delay, milliseconds(60'000));
  EXPECT_EQ(o.idle_timeout, milliseconds(0));
  EXPECT_FALSE(o.metrics_address.has_value());
}

TEST(GatewayOptions, SchemesAreTakenAndMeanNothing) {
  const Options o = options({"--endpoints=http://a:1,https://b:2,c:3", "--retry-delay=5s",
                             "--metrics-addr", "http://127.0.0.1:0"});
  EXPECT_THAT(o.endpoints, ElementsAre("a:1", "b:2", "c:3"));
  EXPECT_EQ(o.retry_delay, milliseconds(5'000));
  EXPECT_TRUE(o.metrics_address.has_value());
}

TEST(GatewayOptions, MistakesAreToldAndEndWithOne) {
  const auto failure = [](const Words& words) {
    const config::Exit exit = ending(words);
    EXPECT_EQ(exit.code, 1);
    EXPECT_TRUE(exit.to_stderr);
    return exit.text;
  };
  EXPECT_EQ(failure({"stop"}),
            "Error: unknown command for \"gatehouse-proxy gateway\": argument 2; use \"start\"\n");
  EXPECT_THAT(failure({"start", "--bogus"}), StartsWith("Error: unknown flag: argument 3"));
  EXPECT_THAT(failure({"start", "--retry-delay=x"}),
              StartsWith("Error: invalid argument \"x\" for \"--retry-delay\" flag: time: invalid "
                         "duration \"x\""));
  EXPECT_THAT(failure({"start", "--endpoints="}), HasSubstr("no endpoints found"));
  EXPECT_THAT(failure({"start", "--endpoints=unix:///run/x"}), HasSubstr("is not host:port"));
  EXPECT_THAT(failure({"start", "--endpoints=a"}), HasSubstr("missing port"));
  EXPECT_THAT(failure({"start", "--metrics-addr=https://a:1"}), HasSubstr("has no certificate"));
}

// CVE-2020-15114
TEST(GatewayOptions, AGatewayDoesNotForwardToItself) {
  const auto refused = [](const std::string& listen, const std::string& endpoint) {
    const std::string text = ending({"start", "--check-config", "--listen-addr=" + listen,
                                     "--endpoints=a:2," + endpoint})
                                 .text;
    return text.find("is this gateway itself") != std::string::npos;
  };
  EXPECT_TRUE(refused("127.0.0.1:1", "127.0.0.1:1"));
  EXPECT_TRUE(refused("127.0.0.1:1", "http://localhost:1"));
  EXPECT_TRUE(refused("0.0.0.0:1", "127.0.0.1:1"));
  EXPECT_TRUE(refused(":1", "localhost:1"));
  EXPECT_TRUE(refused("localhost:1", "127.0.0.1:1"));
  EXPECT_FALSE(refused("127.0.0.1:1", "127.0.0.2:1")) << "each may have a program of its own";
  EXPECT_FALSE(refused("127.0.0.1:1", "127.0.0.1:2"));
  EXPECT_FALSE(refused("0.0.0.0:1", "10.0.0.1:1"));
}

TEST(GatewayOptions, ACheckListsAllMistakes) {
  const config::Exit exit =
      ending({"--endpoints=a", "start", "--listen-addr=unix:/x", "--check-config"});
  EXPECT_EQ(exit.code, 1);
  EXPECT_THAT(exit.text, HasSubstr("--listen-addr unix:/x is not host:port\n"));
  EXPECT_THAT(exit.text, HasSubstr("missing port; use host:port\n"));
  EXPECT_EQ(ending({"start", "--check-config"}).code, 0);
}

TEST(GatewayOptions, Help) {
  for (const Words& words : std::vector<Words>{{}, {"--help"}, {"start", "--help"}}) {
    const config::Exit exit = ending(words);
    EXPECT_EQ(exit.code, 0);
    EXPECT_THAT(exit.text, HasSubstr("--retry-delay"));
  }
}

}  // namespace
}  // namespace gatehouse::layer4
