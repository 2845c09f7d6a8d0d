#include "member/membership/url_comparison.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "member/autopilot/join_identity.h"
#include "member/bootstrap/join.h"
#include "member/bootstrap/url_lookup.h"
#include "tests/common/loop/support.h"

namespace gatehouse::membership {
namespace {

using UrlList = std::vector<std::string>;

// Its lookup fails without a query, because a label is empty.
constexpr const char* kUnresolvable = "http://a..test:1";

UrlList resolve_in_zone(const std::string& url) {
  if (url == "http://a:1") return {"http://10.0.0.1:1"};
  if (url == "http://a.test:1")
    return {"http://10.0.0.1:1", "http://172.17.0.1:1", "http://[fd00::1]:1"};
  if (url == "http://b.test:1") return {"http://10.0.0.2:1", "http://172.17.0.1:1"};
  if (url == "http://all:1") return {"http://10.0.0.1:1", "http://10.0.0.2:1"};
  return url.starts_with("http://gone") ? UrlList() : UrlList{url};
}

TEST(UrlComparison, SpellingsOfOneListenerAreTheSame) {
  for (const char* url : {"http://a:1", "http://10.0.0.1:1", "http://[fd00::1]:1"}) {
    EXPECT_TRUE(same_url(url, "http://a.test:1", resolve_in_zone)) << url;
    EXPECT_TRUE(same_url("http://a.test:1", url, resolve_in_zone)) << url;
  }
  EXPECT_FALSE(same_url("http://a.test:1", "http://b.test:1", resolve_in_zone));
  EXPECT_FALSE(same_url("http://gone1:1", "http://gone2:1", resolve_in_zone));
  EXPECT_TRUE(same_urls({"http://a:1", "http://b.test:1"}, {"http://10.0.0.2:1", "http://a.test:1"},
                        resolve_in_zone));
  EXPECT_FALSE(same_urls({"http://a:1", "http://a.test:1"},
                         {"http://10.0.0.1:1", "http://b.test:1"}, resolve_in_zone));
}

TEST(UrlComparison, AJoiningMemberMatchesEachEntryOnce) {
  const InitialCluster initial{{"a", {"http://10.0.0.1:1"}}, {"b", {"http://10.0.0.2:1"}}};
  const auto names = [&initial](const char* first, const char* second) {
    const auto members = member::match_members(
        initial, {{.id = 1, .peer_urls = {first}}, {.id = 2, .peer_urls = {second}}},
        resolve_in_zone);
    return members.ok() ? members->at(0).name + members->at(1).name : "none";
  };
  EXPECT_EQ(names("http://b.test:1", "http://a:1"), "ba");
  EXPECT_EQ(names("http://all:1", "http://10.0.0.1:1"), "ba");
  EXPECT_EQ(names("http://a.test:1", "http://a:1"), "none");
  EXPECT_EQ(names("http://all:1", "http://all:1"), "none");
}

TEST(UrlComparison, WaitsOnlyForALookupThatMattersAndNotForever) {
  int reports = 0;
  const auto compare = [&reports](const char* a, const char* b) {
    return member::compare_when_resolved(
               [=](const Resolve& resolve) {
                 return same_url(a, b, resolve) ? Status() : invalid_argument("differs");
               },
               [&reports](const std::string&) { ++reports; }, 1'900)
        .message();
  };
  EXPECT_EQ(compare(kUnresolvable, kUnresolvable), "");
  EXPECT_EQ(compare("http://localhost:1", "http://127.0.0.1:1"), "");
  EXPECT_EQ(compare("http://localhost:1", "http://127.0.0.2:1"), "differs");
  EXPECT_EQ(compare(kUnresolvable, "http://127.0.0.1:2"), "differs");
  EXPECT_EQ(compare(kUnresolvable, "https://127.0.0.1:1"), "differs");
  EXPECT_EQ(reports, 0);
  EXPECT_THAT(compare(kUnresolvable, "http://127.0.0.1:1"),
              ::testing::StartsWith("differs; lookup a..test: "));
  EXPECT_GT(reports, 0);
}

TEST(UrlComparison, FindsAliasesOnALoop) {
  loop::EventLoop loop;
  const auto find = [&loop](uint64_t patience_ms, const UrlList& candidates) {
    member::AliasFinder finder(loop, patience_ms);
    std::optional<UrlList> found;
    finder.find({"http://127.0.0.1:1"}, candidates, [&found](const Result<UrlList>& aliases) {
      found = aliases.ok() ? *aliases : UrlList{"wait"};
    });
    EXPECT_TRUE(loop::run_until(loop, [&found] { return found.has_value(); }));
    return found;
  };
  EXPECT_EQ(find(60'000, {}), UrlList());
  EXPECT_EQ(find(60'000, {kUnresolvable, "http://localhost:1", "http://localhost:2"}),
            UrlList{"http://localhost:1"});
  EXPECT_EQ(find(60'000, {kUnresolvable}), UrlList{"wait"});
  EXPECT_EQ(find(0, {kUnresolvable}), UrlList());
}

TEST(UrlComparison, TheAutopilotNeverTakesAnotherMembersEntryForAnAlias) {
  autopilot::JoinState state{.own_urls = {"http://10.0.0.1:1"}, .name = "a"};
  state.peers = {{.url = "http://b:1",
                  .members = {{.id = 1, .peer_urls = {"http://b:1"}, .name = "b"},
                              {.id = 2, .peer_urls = {"http://a:1"}, .name = "a"},
                              {.id = 3, .peer_urls = {"http://new:1"}}}},
                 {.url = "http://a:1"}};
  EXPECT_EQ(autopilot::possible_aliases(state), (UrlList{"http://a:1", "http://new:1"}));
  state = autopilot::with_aliases(state, {"http://a:1"});
  ASSERT_EQ(state.peers.size(), 1U);
  EXPECT_EQ(autopilot::own_entry(state, state.peers[0]), &state.peers[0].members[1]);
  EXPECT_EQ(autopilot::possible_aliases(state), UrlList());
}

}  // namespace
}  // namespace gatehouse::membership
