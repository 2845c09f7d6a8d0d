#include "tests/sim/system/storage.h"

#include <vector>

#include "common/base/check.h"
#include "common/base/hex.h"
#include "member/membership/ids.h"
#include "member/membership/initial_cluster.h"
#include "member/schema/member_json.h"
#include "member/schema/meta.h"
#include "member/schema/revision.h"

namespace gatehouse::system_sim {
namespace {

constexpr size_t kMaxFileBytes = size_t{64} << 20;
constexpr uint64_t kRestoredTerm = 1;

void check_ok(const Status& status) { CHECK_MSG(status.ok(), status.to_string()); }

void replace_members(backend::Backend& database, const std::vector<membership::Member>& members) {
  using backend::Bucket;
  backend::Writer& writer = database.writer();
  for (const Bucket bucket : {Bucket::kMembers, Bucket::kMembersRemoved}) {
    database.read()->scan(bucket, {}, {}, [&](std::string_view key, std::string_view) {
      writer.remove(bucket, key);
      return true;
    });
  }
  for (const membership::Member& member : members) {
    writer.put(Bucket::kMembers, to_hex(member.id), schema::member_json(member));
  }
  writer.put(Bucket::kMeta, schema::kConsistentIndex, schema::encode_number(members.size()));
  writer.put(Bucket::kMeta, schema::kTerm, schema::encode_number(kRestoredTerm));
  writer.end();
  check_ok(database.commit());
}

}  // namespace

void adjust_for_simulation(replica::StorageOptions& options) {
  options.backend.initial_map_bytes = kMaxFileBytes / 2;
  options.wal.segment_bytes = uint64_t{32} << 10;
}

Disk empty_disk() { return std::make_unique<env::SimFileSystem>(kMaxFileBytes); }

void change_stored_value(env::SimFileSystem& disk, const std::string& value) {
  const std::string path = "/data/member/snap/db";
  const std::string bytes = *disk.contents(path);
  const auto file = disk.open(path, env::OpenMode::kReadWrite);
  size_t at = bytes.find(value);
  CHECK(at != std::string::npos);
  for (; at != std::string::npos; at = bytes.find(value, at + 1)) {
    check_ok((*file)->write_at(at, "X"));
  }
  check_ok((*file)->sync_data());
}

std::string save_backup(backend::Backend& backend) {
  std::string bytes;
  check_ok(backend.snapshot([&](uint64_t, std::string_view piece) {
    bytes += piece;
    return Status();
  }));
  return bytes;
}

Disk restore_backup(const std::string& backup, const std::string& name,
                    const std::string& initial_cluster, const std::string& token,
                    int64_t bumped_revision, uint64_t cluster_id) {
  replica::StorageOptions options;
  options.data_directory = "/data";
  options.name = name;
  options.joined_cluster = cluster_id;
  options.initial_members =
      membership::initial_members(*membership::parse_initial_cluster(initial_cluster), token);
  adjust_for_simulation(options);

  // The log of a new cluster, with a snapshot record that covers its first entries.
  Disk disk = empty_disk();
  Result<replica::Storage> storage = replica::open_storage(*disk, options, {});
  check_ok(storage.status());
  raftpb::ConfState voters;
  for (const membership::Member& member : options.initial_members) voters.add_voters(member.id);
  check_ok(storage->log->append_snapshot({options.initial_members.size(), kRestoredTerm, voters}));
  const raft::HardState state{.term = kRestoredTerm, .commit = options.initial_members.size()};
  if (cluster_id != 0) check_ok(storage->log->append(&state, {}, /*must_sync=*/true));

  storage->backend.reset();
  const std::string path = storage->snap_directory + "/db";
  check_ok(disk->replace_contents(path, backup));
  const auto database = backend::Backend::open(*disk, path, options.backend);
  check_ok(database.status());
  if (bumped_revision != 0) {
    const schema::RevisionKey marker({bumped_revision, 0});
    (*database)->writer().append(backend::Bucket::kKey, marker, "");
    (*database)->writer().put(backend::Bucket::kMeta, schema::kScheduledCompaction, marker);
  }
  replace_members(**database, options.initial_members);
  return disk;
}

}  // namespace gatehouse::system_sim
