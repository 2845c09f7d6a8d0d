// A member that runs all of the backup's duties on one thread, on clocks that the test controls.
#pragma once

#include <optional>
#include <set>

#include "member/backup/reader/snapshot_reader.h"
#include "member/backup/writer/maintainer.h"
#include "member/backup/writer/snapshot_uploader.h"
#include "member/schema/meta.h"
#include "tests/common/sim/file_system.h"
#include "tests/member/backup/support.h"

namespace gatehouse::backup {

inline constexpr uint64_t kMinuteMs = 60'000;
inline constexpr uint64_t kHourMs = 60 * kMinuteMs;

// What survives a restart, and what a copy of the volume has.
struct ModelDisk {
  etcd::History history;
  uint64_t index = 1;
  std::string last_request = "first";
};

struct ModelMember {
  ModelMember(Target& target, const uint64_t& clock_ms, const ModelDisk& disk, const Options& flags,
              size_t rank = 0)
      : options(flags),
        source(rank, target, clock_ms),
        uploader(flags, {source, source.buffer, target, *database, ages}, {}),
        maintainer(flags, source, target, ages, {}) {
    source.state.history = disk.history;
    source.state.member_ids = {1, 2};
    source.state.applied_index = disk.index - 1;
    source.on_applied = [this](uint64_t index) {
      database->writer().put(backend::Bucket::kMeta, schema::kConsistentIndex,
                             schema::encode_number(index));
      database->writer().end();
    };
    source.apply(disk.last_request);
  }

  ModelDisk disk() const {
    const uint64_t index = source.state.applied_index;
    return {source.state.history, index, std::string(source.buffer.at(index)->request.view())};
  }
  const ShipperState& state() const { return source.shipper.state(); }
  Verdict verdict() const {
    return maintainer.generation() == state().generation ? maintainer.verdict() : Verdict();
  }

  // Errors are retried by the next step.
  void step() {
    static_cast<void>(source.shipper.step());
    static_cast<void>(uploader.upload_if_due(state(), verdict()));
    static_cast<void>(maintainer.check_if_due(state(), uploader.latest().index));
    static_cast<void>(maintainer.tidy_if_due(state().writer));
  }

  const Options options;
  env::SimFileSystem files;
  std::unique_ptr<backend::Backend> database = *backend::Backend::open(
      files, "db", {.batch_interval = std::chrono::hours(1), .initial_map_bytes = 1 << 20});
  FakeMember source;
  Ages ages{[this] { return source.steady_ms(); }};
  SnapshotUploader uploader;
  Maintainer maintainer;
};

// The fingerprints of all points that intact snapshots and their logs lead to.
inline std::set<uint64_t> restorable_points(Target& target) {
  std::set<uint64_t> all;
  const std::vector<Generation> catalog = *read_catalog(target);
  for (const Generation& generation : catalog) {
    LogReader reader(target, generation, {});
    std::set<uint64_t> points;
    for (const auto* list : {&generation.snapshots, &generation.archive}) {
      for (const SnapshotName& snapshot : *list) {
        const auto manifest = read_snapshot(target, generation.name, snapshot,
                                            [](const auto&, const auto&) { return Status(); });
        if (!manifest.ok() || !points.insert(manifest->header.last.fingerprint).second ||
            snapshot.archived)
          continue;
        for (auto next = reader.next(manifest->header.last); next.ok();
             next = reader.next(next->header.last)) {
          for (const Record& record : next->records) points.insert(record.point().fingerprint);
        }
      }
    }
    all.merge(points);
  }
  return all;
}

}  // namespace gatehouse::backup
