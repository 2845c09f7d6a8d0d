#include "common/loop/name_config.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace gatehouse::loop {
namespace {

using ::testing::ElementsAre;

TEST(NameConfig, NdotsOrdersTheSearch) {
  const NameConfig config = NameConfig::parse(
      {.resolv_conf = "domain old.test\n search a.test\tb.test. . a.test # c.test\r\n"
                      "; search d.test\noptions edns0 ndots:2"});
  EXPECT_THAT(config.search_names("m.x"), ElementsAre("m.x.a.test.", "m.x.b.test.", "m.x."));
  EXPECT_THAT(config.search_names("m.x.y"),
              ElementsAre("m.x.y.", "m.x.y.a.test.", "m.x.y.b.test."));
  EXPECT_THAT(config.search_names("m."), ElementsAre("m."));
}

TEST(NameConfig, TheEnvironmentOverridesTheFileAndTheFileTheHostName) {
  NameFiles files{.host_name = "host.a.test"};
  EXPECT_THAT(NameConfig::parse(files).search_names("m"), ElementsAre("m.a.test.", "m."));
  files.resolv_conf = "search b.test\noptions ndots:5\n";
  EXPECT_THAT(NameConfig::parse(files).search_names("m"), ElementsAre("m.b.test.", "m."));
  files.local_domain = "c.test d.test";
  files.res_options = "ndots:0";
  EXPECT_THAT(NameConfig::parse(files).search_names("m"),
              ElementsAre("m.", "m.c.test.", "m.d.test."));
}

TEST(NameConfig, TheTimeoutIsFromOneToThirtySeconds) {
  const auto timeout_ms = [](const std::string& options) {
    return NameConfig::parse({.resolv_conf = "options " + options}).timeout_ms;
  };
  EXPECT_EQ(timeout_ms("rotate timeout:2"), 2'000U);
  EXPECT_EQ(timeout_ms("timeout:0"), 1'000U);
  EXPECT_EQ(timeout_ms("timeout:99"), 30'000U);
  EXPECT_EQ(timeout_ms("timeout:x timeout"), 5'000U);
}

TEST(NameConfig, ThereAreOneToFiveAttempts) {
  EXPECT_EQ(NameConfig::parse({}).attempts, 2U);
  EXPECT_EQ(NameConfig::parse({.resolv_conf = "options attempts:0"}).attempts, 1U);
  EXPECT_EQ(NameConfig::parse({.resolv_conf = "options attempts:9"}).attempts, 5U);
}

TEST(NameConfig, InvalidNameserversAreSkipped) {
  const NameConfig config =
      NameConfig::parse({.resolv_conf = "nameserver\nnameserver x\nnameserver fd00::1\n"});
  ASSERT_EQ(config.servers.size(), 1U);
  EXPECT_EQ(config.servers[0].to_string(), "[fd00::1]:53");
  EXPECT_EQ(NameConfig::parse({}).servers.at(0).to_string(), "127.0.0.1:53");
}

TEST(NameConfig, Sources) {
  using Source = NameConfig::Source;
  EXPECT_THAT(NameConfig::parse({}).sources, ElementsAre(Source::kHostsFile, Source::kDns));
  const NameConfig config = NameConfig::parse({.nsswitch_conf = "passwd: sss\nhosts:dns files\n"});
  EXPECT_THAT(config.sources, ElementsAre(Source::kDns, Source::kHostsFile));
  EXPECT_FALSE(config.has_other_sources);
  EXPECT_TRUE(NameConfig::parse({.nsswitch_conf = "hosts: files resolve"}).has_other_sources);
}

TEST(NameConfig, AllLinesOfTheHostsFileCount) {
  const NameConfig config =
      NameConfig::parse({.hosts = "10.0.0.1 a M.\nbad m\nfd00:0::1 m\n10.0.0.1 b # m\n"});
  EXPECT_THAT(config.listed_addresses("m"), ElementsAre("10.0.0.1", "fd00::1"));
  EXPECT_THAT(config.listed_names(*SocketAddress::ip("10.0.0.1", 0)), ElementsAre("a", "M.", "b"));
}

}  // namespace
}  // namespace gatehouse::loop
