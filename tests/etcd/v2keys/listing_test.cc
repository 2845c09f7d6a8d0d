#include "etcd/v2keys/listing.h"

#include <gtest/gtest.h>

namespace gatehouse::v2keys {
namespace {

std::string list(std::string_view path, bool recursive, const std::vector<std::string>& keys) {
  const Layout layout("/v2");
  Listing listing(layout, path, recursive);
  for (const std::string& key : keys) {
    mvccpb::KeyValue kv;
    kv.set_key(key);
    kv.set_create_revision(1);
    kv.set_mod_revision(1);
    listing.add(kv);
  }
  std::string text;
  const auto append = [&text](const Node& node, const auto& self) -> void {
    text += node.path + (node.directory ? "/" : "");
    for (const Node& child : node.nodes) {
      text += ' ';
      self(child, self);
    }
  };
  append(listing.take(), append);
  return text;
}

TEST(Listing, SortsByNameWhichIsNotTheOrderOfTheKeys) {
  EXPECT_EQ(list("/", true, {"/v2/a.b", "/v2/a/", "/v2/a/x", "/v2/b"}), "// /a/ /a/x /a.b /b");
}

TEST(Listing, FindsDirectoriesThatHaveNoKeyOfTheirOwn) {
  EXPECT_EQ(list("/", true, {"/v2/a/b/c"}), "// /a/ /a/b/ /a/b/c");
  EXPECT_EQ(list("/a", false, {"/v2/a/b/c", "/v2/a/b/d", "/v2/a/e"}), "/a/ /a/b/ /a/e");
}

TEST(Listing, ShowsTheDirectoryWhereAFileHasItsName) {
  EXPECT_EQ(list("/", true, {"/v2/a", "/v2/a/b"}), "// /a/ /a/b");
}

TEST(Listing, HidesNamesWithAnUnderscoreAndAllBelow) {
  EXPECT_EQ(list("/", true, {"/v2/_a/b", "/v2/b/_c", "/v2/d"}), "// /b/ /d");
  EXPECT_EQ(list("/_a", true, {"/v2/_a/b"}), "/_a/ /_a/b");
}

TEST(Listing, SkipsWhatItDoesNotShow) {
  const Layout layout("/v2");
  const Listing flat(layout, "/", false);
  EXPECT_EQ(flat.next_key("/v2/a/b/c"), "/v2/a0");
  EXPECT_EQ(flat.next_key("/v2/a"), std::string("/v2/a\0", 6));
  const Listing deep(layout, "/", true);
  EXPECT_EQ(deep.next_key("/v2/_a/b"), "/v2/_a0");
  EXPECT_EQ(deep.next_key("/v2/a/b"), std::string("/v2/a/b\0", 8));
}

}  // namespace
}  // namespace gatehouse::v2keys
