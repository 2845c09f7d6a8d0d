#include "member/replica/v2_tree.h"

#include <gtest/gtest.h>

#include <vector>

#include "member/membership/cluster.h"
#include "member/replica/convert.h"
#include "member/replica/inherited_log.h"
#include "tests/common/sim/file_system.h"

namespace gatehouse::replica {
namespace {

// A dump as etcd 3.4 writes it: the membership below /0, users' keys below /1.
constexpr const char* kV2Dump =
    R"({"Root":{"Path":"/","CreatedIndex":0,"ExpireTime":"0001-01-01T00:00:00Z","Value":"","Children":{)"
    R"("0":{"Path":"/0","Value":"","Children":{"version":{"Path":"/0/version","Value":"3.4.0","Children":null}}},)"
    R"("1":{"Path":"/1","Value":"","Children":{"a":{"Path":"/1/a","Value":"{\"x\":1}","Children":null},)"
    R"("d":{"Path":"/1/d","Value":"","Children":{"\u0062":{"Path":"/1/d/b","Value":"","Children":null}}}}}}},)"
    R"("WatcherHub":{"EventHistory":{"Queue":{"Events":null}}},"CurrentIndex":5,"Stats":{"getsSuccess":1}})";

raft::Entry v2_request(std::string_view method, std::string_view path) {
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
  ASSERT_TRUE(tree.load(kV2Dump).ok());
  EXPECT_EQ(count_files(tree.keys()), 2u);
}

TEST(V2TreeTest, BrokenTextIsAnError) {
  const std::string dump = kV2Dump;
  for (size_t size : {size_t{1}, dump.size() / 2, dump.size() - 1}) {
    V2Tree tree;
    EXPECT_FALSE(tree.load(dump.substr(0, size)).ok()) << size;
  }
}

TEST(V2TreeTest, TheLogChangesUsersKeysAndNothingElse) {
  V2Tree tree;
  tree.apply(v2_request("PUT", "/1/a"));
  tree.apply(v2_request("PUT", "/1/d/b"));
  EXPECT_EQ(count_files(tree.keys()), 2u);
  tree.apply(v2_request("PUT", "/0/version"));
  tree.apply(v2_request("SYNC", ""));
  tree.apply(v2_request("DELETE", "/1/a"));
  EXPECT_EQ(count_files(tree.keys()), 1u);
}

TEST(V2TreeTest, ADumpKeepsValuesEmptyDirectoriesAndExpiryTimes) {
  V2Tree tree;
  ASSERT_TRUE(tree.load(R"({"Root":{"Children":{"1":{"Children":{"empty":{"Children":{}},)"
                        R"("f":{"Value":"\u0000\"","ExpireTime":"2030-01-01T01:00:00.05+01:00"})"
                        R"(}}}}})")
                  .ok());
  V2Tree copy;
  ASSERT_TRUE(copy.load(tree.dump_keys()).ok());
  EXPECT_TRUE(copy.keys().children.at("empty").directory);
  const V2Tree::Node& file = copy.keys().children.at("f");
  EXPECT_FALSE(file.directory);
  EXPECT_EQ(file.value, std::string("\0\"", 2));
  EXPECT_EQ(file.ends_ns, 1'893'456'000'050'000'000);
}

TEST(V2TreeTest, OnlyKeysInADirectoryThatIsStillEtcdsAreUnconverted) {
  const raft::Entry put = v2_request("PUT", "/1/a");
  struct Case {
    const char* name;
    std::vector<raft::Entry> log;
    const char* cluster_version;
    bool opened_before;
    bool unconverted;
  };
  const Case cases[] = {
      {"a key", {put}, "3.4.0", false, true},
      {"a key in etcd 3.5", {put}, "3.5.0", false, true},
      {"only membership", {v2_request("PUT", "/0/version")}, "3.4.0", false, false},
      {"a deleted key", {put, v2_request("DELETE", "/1/a")}, "3.4.0", false, false},
      {"a member or `migrate directory` has opened it", {put}, "3.4.0", true, false},
      {"a release that left no marker has run on it", {put}, "3.7.0", false, false},
  };
  for (Case each : cases) {
    SCOPED_TRACE(each.name);
    env::SimFileSystem disk;
    wal::Options small;
    small.segment_bytes = 1 << 20;
    small.prepare_ahead = false;
    ASSERT_TRUE(wal::create(disk, "member/wal", {1, 1}, small).ok());
    for (size_t i = 0; i < each.log.size(); ++i) {
      each.log[i].index = i + 1;
      each.log[i].term = 2;
    }
    const raft::HardState nothing_committed{2, 1, 0};
    auto opened = wal::open(disk, "member/wal", {}, small);
    ASSERT_TRUE(opened->log->append(&nothing_committed, each.log, true).ok());

    ASSERT_TRUE(env::create_directories_durably(disk, "member/snap").ok());
    backend::Options options;
    options.initial_map_bytes = 1 << 20;
    auto database = backend::Backend::open(disk, "member/snap/db", options);
    backend::Writer& writer = (*database)->writer();
    ASSERT_TRUE(membership::Cluster(1, 1).set_version(writer, each.cluster_version).ok());
    writer.end();
    ASSERT_TRUE((*database)->commit().ok());
    database->reset();
    if (each.opened_before) {
      ASSERT_TRUE(last_inherited_index(disk, "member", 0).ok());
    }

    EXPECT_EQ(has_unconverted_v2_keys(disk, "member", "member/wal"), each.unconverted);
  }
}

}  // namespace
}  // namespace gatehouse::replica
