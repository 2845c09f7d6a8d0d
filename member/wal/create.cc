#include <utility>

#include "common/env/replace_file.h"
#include "member/wal/log.h"

namespace gatehouse::wal {
namespace {

Status write_first_segment(env::FileSystem& files, const std::string& path,
                           const Identity& identity, const Options& options,
                           std::span<const raft::Entry> entries) {
  FrameEncoder head;
  head.add_crc();
  head.add_metadata(encode_identity(identity));
  head.add_snapshot({});
  for (const raft::Entry& entry : entries) head.add_entry(entry);
  if (!entries.empty()) {
    head.add_state({entries.back().term, raft::kNoNode, entries.back().index});
  }
  Result<std::unique_ptr<env::File>> file = files.open(path, env::OpenMode::kCreateExclusive);
  GATEHOUSE_RETURN_IF_ERROR(file.status());
  GATEHOUSE_RETURN_IF_ERROR((*file)->allocate(0, options.segment_bytes));
  GATEHOUSE_RETURN_IF_ERROR((*file)->write_at(0, head.frames()));
  return (*file)->sync_data();
}

// Beside what is there: the directory may be the root of a file system, with its lost+found, and
// cannot be replaced then.
Status create_within(env::FileSystem& files, const std::string& directory, const Identity& identity,
                     const Options& options, std::span<const raft::Entry> entries) {
  const std::string building = env::join_path(directory, "0.tmp");
  const Result<bool> left = files.exists(building);
  GATEHOUSE_RETURN_IF_ERROR(left.status());
  if (*left) GATEHOUSE_RETURN_IF_ERROR(files.remove_file(building));
  GATEHOUSE_RETURN_IF_ERROR(write_first_segment(files, building, identity, options, entries));
  // Who made the directory may not have made it durable, nor may we have the right to.
  static_cast<void>(files.sync_directory(env::parent_directory(directory)));
  return env::rename_durably(files, building, env::join_path(directory, to_string(SegmentName{})));
}

}  // namespace

Result<bool> exists(env::FileSystem& files, const std::string& directory) {
  const Result<bool> there = files.exists(directory);
  GATEHOUSE_RETURN_IF_ERROR(there.status());
  if (!*there) return false;
  const Result<std::vector<SegmentName>> names = list_segments(files, directory);
  GATEHOUSE_RETURN_IF_ERROR(names.status());
  return !names->empty();
}

Status create(env::FileSystem& files, const std::string& directory, const Identity& identity,
              const Options& options, std::span<const raft::Entry> entries) {
  const Result<bool> there = exists(files, directory);
  GATEHOUSE_RETURN_IF_ERROR(there.status());
  if (*there)
    return Status(StatusCode::kAlreadyExists, directory + ": a write-ahead log already exists");
  const Result<bool> directory_there = files.exists(directory);
  GATEHOUSE_RETURN_IF_ERROR(directory_there.status());
  if (*directory_there) return create_within(files, directory, identity, options, entries);

  std::string building = directory;
  while (building.size() > 1 && building.back() == '/') building.pop_back();
  building += ".tmp";
  GATEHOUSE_RETURN_IF_ERROR(files.remove_tree(building));
  GATEHOUSE_RETURN_IF_ERROR(
      env::create_directories_durably(files, env::parent_directory(building)));
  GATEHOUSE_RETURN_IF_ERROR(files.create_directories(building));
  GATEHOUSE_RETURN_IF_ERROR(write_first_segment(
      files, env::join_path(building, to_string(SegmentName{})), identity, options, entries));
  GATEHOUSE_RETURN_IF_ERROR(files.sync_directory(building));
  return env::rename_durably(files, building, directory);
}

}  // namespace gatehouse::wal
