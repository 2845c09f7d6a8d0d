#include "proxy/host/templates/input_feed.h"

#include <gtest/gtest.h>

#include <set>
#include <string>
#include <vector>

namespace gatehouse::templates {
namespace {

TEST(JoinByPrefix, GivesEachPrefixAndEachGroupOneFeed) {
  const auto file = [](const char* name, std::vector<std::string> keys) {
    return TemplateDeclaration{.destination = name, .keys = std::move(keys)};
  };
  const std::vector<Declarations> groups = {
      {file("a", {"/1/"})},
      {file("b", {"/2/", "/3/"})},
      {file("c", {"/4/"})},
      {file("d", {"/1/"}), file("e", {"/2/"})},
      {file("f", {"/3/"})},
      {{.destination = "g", .services = {"web"}}},
      {file("h", {"/skydns/local/web/"})},
  };
  std::set<std::set<std::string>> feeds;
  for (const Declarations& feed :
       join_by_prefix(groups, {.service_prefix = "/skydns", .service_domain = "local"})) {
    std::set<std::string> names;
    for (const TemplateDeclaration& each : feed) names.insert(each.destination);
    feeds.insert(names);
  }
  EXPECT_EQ(feeds,
            (decltype(feeds){{"a", "b", "d", "e", "f"}, {"c"}, std::set<std::string>{"g", "h"}}));
}

}  // namespace
}  // namespace gatehouse::templates
