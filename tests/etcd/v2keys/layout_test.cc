#include "etcd/v2keys/layout.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/clean_path.h"

namespace gatehouse::v2keys {
namespace {

using ::testing::ElementsAre;

TEST(Layout, KeepsSiblingsWithLongerNamesOutOfADirectory) {
  const Layout layout("/v2");
  for (const std::string path : {"/ab", "/a.b", "/a-b", "/a0"}) {
    const std::string key = layout.file(path);
    EXPECT_FALSE(key >= layout.directory("/a") && key < layout.behind("/a")) << path;
  }
  EXPECT_GE(layout.file("/a/b"), layout.directory("/a"));
  EXPECT_LT(layout.file("/a/\xff"), layout.behind("/a"));
}

TEST(Layout, HasItsRecordBeforeAllKeysAndInNoDirectory) {
  for (const std::string prefix : {"/v2", ""}) {
    const Layout layout(prefix);
    EXPECT_LT(layout.record(), layout.directory("/"));
    EXPECT_LT(layout.file("/\xff"), layout.end());
    EXPECT_FALSE(layout.place(layout.record()).has_value());
  }
}

TEST(Layout, TellsWhichPathAKeyStandsFor) {
  const Layout layout("/v2");
  const auto is = [&](std::string_view key) {
    const std::optional<Layout::Place> place = layout.place(key);
    return place ? place->path + (place->directory ? " dir" : " file") : "none";
  };
  EXPECT_EQ(is("/v2/a/b"), "/a/b file");
  EXPECT_EQ(is("/v2/a/b/"), "/a/b dir");
  EXPECT_EQ(is("/v2/"), "/ dir");
  for (const std::string_view key :
       {"/v2", "/v2a", "/v2//a", "/v2/a//b", "/v2/../a", "/v2/./a", "/v3/a", ""}) {
    EXPECT_EQ(is(key), "none") << key;
  }
}

TEST(Paths, AreCleanedAsGoDoes) {
  EXPECT_EQ(clean_path("/a//b/./c/../d/"), "/a/b/d");
  EXPECT_EQ(clean_path("/../../a"), "/a");
  EXPECT_EQ(clean_path("/.."), "/");
  EXPECT_EQ(clean_path(""), "/");
  EXPECT_EQ(clean_path("/..a/...//"), "/..a/...");
}

TEST(Paths, KnowWhatIsAboveThem) {
  EXPECT_EQ(parent_of("/a/b/c"), "/a/b");
  EXPECT_EQ(parent_of("/a"), "/");
  EXPECT_THAT(ancestors_of("/a/b/c"), ElementsAre("/a", "/a/b"));
  EXPECT_THAT(ancestors_of("/a"), ElementsAre());
  EXPECT_EQ(child_of("/", "a"), "/a");
  EXPECT_EQ(child_of("/a", "b"), "/a/b");
}

}  // namespace
}  // namespace gatehouse::v2keys
