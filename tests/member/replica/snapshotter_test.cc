#include "member/replica/snapshotter.h"

#include <gtest/gtest.h>

#include <memory>
#include <utility>
#include <vector>

#include "member/replica/storage.h"
#include "tests/common/sim/file_system.h"

namespace gatehouse::replica {
namespace {

TEST(SnapshotterTest, IsDueAfterSoManyEntriesOrBytes) {
  env::SimFileSystem disk;
  StorageOptions storage_options;
  storage_options.data_directory = "data";
  storage_options.name = "m0";
  storage_options.initial_members.emplace_back();
  storage_options.initial_members[0].id = 0xab;
  storage_options.initial_members[0].name = "m0";
  storage_options.backend.initial_map_bytes = 1 << 20;
  storage_options.wal.segment_bytes = 1 << 20;
  storage_options.wal.prepare_ahead = false;
  Result<Storage> storage = open_storage(disk, storage_options, log::Logger());
  ASSERT_TRUE(storage.ok()) << storage.status().to_string();

  Snapshotter::Options options;
  options.every = 100;
  options.keep = 10;
  options.every_bytes = 1000;
  options.snap_directory = storage->snap_directory;
  options.wal_directory = storage->wal_directory;
  options.own_thread = false;
  struct Taken final : SnapshotHandler {
    void on_snapshot(std::shared_ptr<const raft::Snapshot> snapshot, uint64_t to) override {
      all.emplace_back(snapshot->index, to);
    }
    void on_snapshot_failed(const Status& why) override { ADD_FAILURE() << why.to_string(); }
    std::vector<std::pair<uint64_t, uint64_t>> all;  // index, and how far the log may go
  } taken;
  Snapshotter snapshotter(disk, *storage->backend, options, /*last_index=*/50, taken,
                          log::Logger());
  const auto apply = [&](uint64_t index, uint64_t bytes) {
    snapshotter.on_batch(index, bytes, [&] {
      raft::Snapshot snapshot;
      snapshot.index = index;
      snapshot.term = 1;
      return snapshot;
    });
  };
  apply(150, 900);
  EXPECT_TRUE(taken.all.empty());
  apply(151, 901);
  apply(152, 1901);
  EXPECT_EQ(taken.all.size(), 1u);
  apply(153, 1902);
  apply(153, 9000);
  EXPECT_EQ(taken.all, (std::vector<std::pair<uint64_t, uint64_t>>{{151, 141}, {153, 143}}));
  snapshotter.force();
  apply(153, 9000);
  EXPECT_EQ(taken.all.size(), 2u) << "of the same point there is one";
  apply(154, 9001);
  apply(155, 9002);
  EXPECT_EQ(taken.all.size(), 3u);
  EXPECT_EQ(taken.all.back().first, 154u);
}

}  // namespace
}  // namespace gatehouse::replica
