#include "proxy/reload.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <stdlib.h>
#include <unistd.h>

#include <cstdio>
#include <fstream>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tests/common/sim/executor.h"
#include "tests/common/sim/log_capture.h"

namespace gatehouse::proxy {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class ReloadTest : public ::testing::Test {
 protected:
  ReloadTest() {
    char name[] = "/tmp/gatehouse-reload-XXXXXX";
    const int descriptor = mkstemp(name);
    EXPECT_GE(descriptor, 0);
    close(descriptor);
    now_.config_file = name;
    set("a:1", "info", "10s");
  }
  ~ReloadTest() override { std::remove(now_.config_file.c_str()); }

  // What the file means, were it parsed now.
  void set(const std::string& endpoint, const std::string& level, const std::string& drain) {
    now_.endpoints = {endpoint};
    now_.endpoints_given = true;
    now_.log.level = *log::parse_level(level);
    now_.effective = {{"endpoints", endpoint}, {"log-level", level}, {"drain-timeout", drain}};
    // Another size each time: the clock of files may be coarse.
    std::ofstream(now_.config_file) << std::string(++writes_, 'x');
  }
  // The same of a route; without members it goes.
  void set_route(const std::string& name, const std::string& endpoint, const std::string& host) {
    std::erase_if(now_.routes, [&](const auto& route) { return route.name == name; });
    std::erase_if(now_.effective, [&](const auto& each) {
      return each.first.starts_with("routes." + name + ".");
    });
    if (!endpoint.empty()) {
      Options::Route& route = now_.routes.emplace_back();
      route.name = name;
      route.endpoints = {endpoint};
      route.endpoints_given = true;
      now_.effective.emplace_back("routes." + name + ".hosts", host);
      now_.effective.emplace_back("routes." + name + ".endpoints", endpoint);
    }
    std::ofstream(now_.config_file) << std::string(++writes_, 'x');
  }
  void start() {
    reload_.emplace(executor_, now_,
                    Reload::Hooks{[this]() -> ParsedOptions {
                                    ++parsed_;
                                    if (mistake_) return *mistake_;
                                    return now_;
                                  },
                                  [this](const std::string& route, const Destination& to) {
                                    const std::string whose = route.empty() ? "" : route + " ";
                                    endpoints_.push_back(whose + to.endpoints.front());
                                    return refusal_;
                                  },
                                  [this](const std::string& route, const Destination& to) {
                                    accounts_.push_back(route + " " + to.user + ":" + to.password);
                                  }},
                    capture_.logger());
  }

  env::SimExecutor executor_;
  log::Capture capture_{{.level = log::Level::kInfo}};
  Options now_;
  size_t writes_ = 0;
  int parsed_ = 0;
  std::optional<config::Exit> mistake_;
  Status refusal_;
  std::vector<std::string> endpoints_;
  std::vector<std::string> accounts_;
  std::optional<Reload> reload_;
};

TEST_F(ReloadTest, WhatDidNotChangeIsLeftAlone) {
  start();
  executor_.advance(10 * Reload::kLookMs);
  EXPECT_EQ(parsed_, 0);
  reload_->now();
  EXPECT_EQ(parsed_, 1);
  EXPECT_THAT(endpoints_, IsEmpty());
  EXPECT_EQ(capture_.lines().size(), 0U);
}

TEST_F(ReloadTest, AChangedFileIsReadOnce) {
  start();
  set("b:1", "debug", "10s");
  executor_.advance(10 * Reload::kLookMs);
  EXPECT_EQ(parsed_, 1);
  EXPECT_THAT(endpoints_, ElementsAre("b:1"));
  EXPECT_EQ(capture_.logger().level(), log::Level::kDebug);
  EXPECT_EQ(capture_.count("take effect at the next start"), 0U);
  set("b:1", "debug", "5s");
  executor_.advance(Reload::kLookMs);
  EXPECT_EQ(endpoints_.size(), 1U);
  EXPECT_EQ(capture_.count("\"options\":[\"drain-timeout\"]"), 1U);
}

TEST_F(ReloadTest, AMistakeChangesNothing) {
  start();
  set("b:1", "error", "10s");
  mistake_ = config::Exit{1, true, "Error: no such level\nand a hint\n"};
  executor_.advance(Reload::kLookMs);
  EXPECT_THAT(endpoints_, IsEmpty());
  EXPECT_EQ(capture_.logger().level(), log::Level::kInfo);
  EXPECT_EQ(capture_.count("\"error\":\"Error: no such level\""), 1U);
  mistake_.reset();
  set("b:1", "error", "10s");
  executor_.advance(Reload::kLookMs);
  EXPECT_THAT(endpoints_, ElementsAre("b:1"));
}

TEST_F(ReloadTest, EndpointsThatCannotChangeAreTold) {
  start();
  refusal_ = unavailable("no TLS");
  set("https://b:1", "info", "10s");
  executor_.advance(Reload::kLookMs);
  EXPECT_EQ(capture_.count("the endpoints cannot change while the proxy runs"), 1U);
}

TEST_F(ReloadTest, ARouteMovesAloneAndOthersComeAndGoAtTheNextStart) {
  set_route("blue", "b:1", "blue");
  set_route("red", "r:1", "red");
  start();
  set_route("blue", "b:2", "blue");
  executor_.advance(Reload::kLookMs);
  EXPECT_THAT(endpoints_, ElementsAre("blue b:2"));
  EXPECT_EQ(capture_.count("take effect at the next start"), 0U);

  set_route("green", "g:1", "green");
  set_route("red", "", "");
  set_route("blue", "b:2", "azure");
  executor_.advance(Reload::kLookMs);
  EXPECT_EQ(endpoints_.size(), 1U);
  EXPECT_EQ(capture_.count("\"options\":[\"routes.green.hosts\",\"routes.green.endpoints\","
                           "\"routes.blue.hosts\",\"routes.red.hosts\","
                           "\"routes.red.endpoints\"]"),
            1U);
}

TEST_F(ReloadTest, EndpointsDoNotFallBackToTheirDefault) {
  set_route("blue", "b:1", "blue");
  start();
  set("127.0.0.1:2379", "error", "10s");
  now_.endpoints_given = false;
  reload_->now();
  EXPECT_EQ(capture_.count("\"error\":\"endpoints is not set"), 1U);
  EXPECT_EQ(capture_.logger().level(), log::Level::kInfo);
  set("a:1", "info", "10s");
  set_route("blue", "a:1", "blue");
  now_.routes[0].endpoints_given = false;
  reload_->now();
  EXPECT_EQ(capture_.count("routes.blue.endpoints is not set"), 1U);
  EXPECT_THAT(endpoints_, IsEmpty());
}

TEST_F(ReloadTest, AUserAndPasswordApply) {
  set_route("blue", "b:1", "blue");
  now_.user = now_.routes[0].user = "proxy";
  start();
  now_.password = "secret";
  reload_->now();
  now_.routes[0].user = "other";
  now_.routes[0].endpoints.emplace_back("b:2");
  reload_->now();
  reload_->now();
  EXPECT_THAT(accounts_, ElementsAre(" proxy:secret", "blue other:"));
  EXPECT_THAT(endpoints_, ElementsAre("blue b:1"));
  EXPECT_EQ(capture_.count("secret") + capture_.count("take effect at the next start"), 0U);
}

TEST_F(ReloadTest, CredentialsForOtherEndpointsAreNotSentToTheRunningOnes) {
  now_.user = "proxy";
  start();
  refusal_ = unavailable("the user differs");
  set("b:1", "info", "10s");
  now_.password = "of b";
  reload_->now();
  reload_->now();
  EXPECT_THAT(accounts_, IsEmpty());
  EXPECT_EQ(capture_.count("\"options\":[\"user\"]"), 2U);
}

TEST_F(ReloadTest, AFirstUserWaitsForTheNextStart) {
  start();
  now_.user = "proxy";
  reload_->now();
  EXPECT_THAT(accounts_, IsEmpty());
  EXPECT_EQ(capture_.count("\"options\":[\"user\"]"), 1U);
}

TEST_F(ReloadTest, AFileThatIsAwayIsWaitedFor) {
  start();
  std::remove(now_.config_file.c_str());
  executor_.advance(3 * Reload::kLookMs);
  EXPECT_EQ(parsed_, 0);
  set("b:1", "info", "10s");
  executor_.advance(Reload::kLookMs);
  EXPECT_THAT(endpoints_, ElementsAre("b:1"));
}

}  // namespace
}  // namespace gatehouse::proxy
