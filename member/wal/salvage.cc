#include "member/wal/salvage.h"

#include <algorithm>
#include <span>
#include <utility>

#include "common/codec/crc32c.h"
#include "common/codec/fixed.h"
#include "member/wal/record.h"
#include "member/wal/segment.h"

namespace gatehouse::wal {
namespace {

Result<std::string> read_segment_bytes(env::FileSystem& files, const std::string& path) {
  const auto file = files.open(path, env::OpenMode::kRead);
  GATEHOUSE_RETURN_IF_ERROR(file.status());
  const Result<uint64_t> size = (*file)->size();
  GATEHOUSE_RETURN_IF_ERROR(size.status());
  std::string bytes(*size, '\0');
  GATEHOUSE_RETURN_IF_ERROR((*file)->read_at(0, std::as_writable_bytes(std::span(bytes))).status());
  return bytes;
}

std::string_view without_zero_tail(std::string_view bytes) {
  return bytes.substr(0, bytes.find_last_not_of('\0') + 1);
}

// The size of the frame at the front of `bytes`; 0 if there is none.
size_t decode_any_frame(std::string_view bytes, Record& record) {
  if (bytes.size() < kFrameHeaderBytes) return 0;
  const auto header = codec::load_little_endian<uint64_t>(bytes.data());
  bytes.remove_prefix(kFrameHeaderBytes);
  FrameSizes sizes;
  if (header == 0 || !decode_frame_header(header, sizes) || sizes.record > bytes.size() ||
      !decode_record(bytes.substr(0, sizes.record), record)) {
    return 0;
  }
  return kFrameHeaderBytes + sizes.record + sizes.padding;
}

class LogSalvager {
 public:
  void read(const std::string& path, std::string_view bytes) {
    const size_t end = std::max<size_t>(without_zero_tail(bytes).size(), 1);
    for (size_t at = 0; at < end;) {
      Record record;
      const size_t size = decode_any_frame(bytes.substr(at), record);
      if ((size == 0 || !take(record)) && !std::exchange(remains_.damaged_end, true)) {
        remains_.damage = path + " at offset " + std::to_string(at);
        commit_at_damage_ = commit_;
      }
      at += std::max(size, kFrameHeaderBytes);  // frames are aligned
    }
  }

  Remains finish() {
    const auto& entries = remains_.entries;
    remains_.last_index = std::max(commit_, entries.empty() ? 0 : entries.rbegin()->first);
    return std::move(remains_);
  }

 private:
  bool take(const Record& record) {
    const uint32_t before = std::exchange(crc_, record.crc);
    if (record.type == RecordType::kCrc)
      return record.data.empty() && (before == 0 || before == record.crc);
    if (codec::crc32c(record.data, before) != record.crc) return false;
    if (record.type == RecordType::kEntry) return take_entry(record.data);
    if (record.type == RecordType::kSnapshot) return take_snapshot(record.data);
    if (record.type == RecordType::kMetadata) {
      Identity identity;
      if (!decode_identity(record.data, identity)) return false;
      remains_.member_id = identity.node_id;
      return true;
    }
    raft::HardState state;
    if (!decode_state(record.data, state)) return false;
    // A commit index after the damage may refer to entries that replaced the ones read so far.
    if (remains_.damaged_end && state.term != term_) drop_after(commit_at_damage_);
    commit_ = std::max(commit_, state.commit);
    return true;
  }

  bool take_entry(std::string_view data) {
    raft::Entry entry;
    if (!decode_entry(data, entry)) return false;
    // The lost records may have replaced uncommitted entries of an earlier term.
    if (std::exchange(remains_.damaged_end, false) && entry.term != term_)
      drop_after(commit_at_damage_);
    // Term 1 adds the first members. A restore follows it with a snapshot record.
    if (term_ == 1 && entry.term > 1)
      remains_.from_empty = remains_.snapshot_index == 0 && remains_.damage.empty();
    term_ = entry.term;
    const uint64_t index = entry.index;
    drop_after(index - 1);
    remains_.entries[index] = std::move(entry);
    return true;
  }

  bool take_snapshot(std::string_view data) {
    SnapshotRecord snapshot;
    if (!decode_snapshot(data, snapshot)) return false;
    remains_.snapshot_index = std::max(remains_.snapshot_index, snapshot.index);
    // A leader's snapshot supersedes a log that does not contain its last entry.
    const auto last = remains_.entries.lower_bound(snapshot.index);
    if (last == remains_.entries.end() ||
        (last->first == snapshot.index && last->second.term != snapshot.term)) {
      drop_after(commit_);
    }
    return true;
  }

  void drop_after(uint64_t index) {
    remains_.entries.erase(remains_.entries.upper_bound(index), remains_.entries.end());
  }

  Remains remains_;
  uint32_t crc_ = 0;
  uint64_t term_ = 0;  // of the last entry
  uint64_t commit_ = 0;
  uint64_t commit_at_damage_ = 0;
};

}  // namespace

uint64_t Remains::reach_from(uint64_t index) const {
  while (entries.contains(index + 1)) ++index;
  return index;
}

Result<Remains> salvage(env::FileSystem& files, const std::string& directory) {
  const auto names = list_segments(files, directory);
  if (names.status().code() == StatusCode::kNotFound) return Remains();
  GATEHOUSE_RETURN_IF_ERROR(names.status());
  LogSalvager salvager;
  for (const SegmentName& name : *names) {
    const std::string path = env::join_path(directory, to_string(name));
    const Result<std::string> bytes = read_segment_bytes(files, path);
    GATEHOUSE_RETURN_IF_ERROR(bytes.status());
    // A start cuts the log at a lost sector. If it wrote nothing afterwards, its copy has more.
    const Result<std::string> original = read_segment_bytes(files, path + ".broken");
    const bool cut = name == names->back() && original.ok() && !without_zero_tail(*bytes).empty() &&
                     original->starts_with(without_zero_tail(*bytes));
    salvager.read(path, cut ? *original : *bytes);
  }
  return salvager.finish();
}

}  // namespace gatehouse::wal
