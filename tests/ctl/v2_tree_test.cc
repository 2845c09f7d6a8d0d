#include "ctl/offline/v2_tree.h"

#include <gtest/gtest.h>

namespace gatehouse::ctl {
namespace {

// A dump as etcd 3.4 writes it: the membership below /0, users' keys below /1.
constexpr const char* kDump =
    R"({"Root":{"Path":"/","CreatedIndex":0,"ExpireTime":"0001-01-01T00:00:00Z","Value":"","Children":{)"
    R"("0":{"Path":"/0","Value":"","Children":{"version":{"Path":"/0/version","Value":"3.4.0","Children":null}}},)"
    R"("1":{"Path":"/1","Value":"","Children":{"a":{"Path":"/1/a","Value":"{\"x\":1}","Children":null},)"
    R"("d":{"Path":"/1/d","Value":"","Children":{"\u0062":{"Path":"/1/d/b","Value":"","Children":null}}}}}}},)"
    R"("WatcherHub":{"EventHistory":{"Queue":{"Events":null}}},"CurrentIndex":5,"Stats":{"getsSuccess":1}})";

raft::Entry request(std::string_view method, std::string_view path) {
  std::string bytes = "\x08\x07\x12";  // id, method
  bytes += static_cast<char>(method.size());
  bytes += method;
  bytes += '\x1a';
  bytes += static_cast<char>(path.size());
  bytes += path;
  raft::Entry entry;
  entry.data = raft::Payload(bytes);
  return entry;
}

TEST(V2TreeTest, UsersFilesAreCounted) {
  V2Tree tree;
  EXPECT_EQ(count_files(tree.keys()), 0u);
  ASSERT_TRUE(tree.load(kDump).ok());
  EXPECT_EQ(count_files(tree.keys()), 2u);
}

TEST(V2TreeTest, BrokenTextIsAnError) {
  const std::string dump = kDump;
  for (size_t size : {size_t{1}, dump.size() / 2, dump.size() - 1}) {
    V2Tree tree;
    EXPECT_FALSE(tree.load(dump.substr(0, size)).ok()) << size;
  }
}

TEST(V2TreeTest, TheLogChangesUsersKeysAndNothingElse) {
  V2Tree tree;
  tree.apply(request("PUT", "/1/a"));
  tree.apply(request("PUT", "/1/d/b"));
  EXPECT_EQ(count_files(tree.keys()), 2u);
  tree.apply(request("PUT", "/0/version"));
  tree.apply(request("SYNC", ""));
  tree.apply(request("DELETE", "/1/a"));
  EXPECT_EQ(count_files(tree.keys()), 1u);
}

}  // namespace
}  // namespace gatehouse::ctl
