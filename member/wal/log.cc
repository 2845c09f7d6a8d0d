#include "member/wal/log.h"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "common/base/check.h"
#include "common/env/replace_file.h"
#include "member/wal/spare.h"

namespace gatehouse::wal {

Log::Log(env::FileSystem& files, std::string directory, const Options& options,
         std::string metadata, std::deque<Segment> segments, uint64_t offset, uint32_t crc,
         const raft::HardState& state, uint64_t last_index)
    : files_(files),
      directory_(std::move(directory)),
      options_(options),
      metadata_(std::move(metadata)),
      segments_(std::move(segments)),
      offset_(offset),
      encoder_(crc),
      state_(state),
      last_index_(last_index),
      spares_(std::make_unique<SpareSegments>(files_, directory_, options_.segment_bytes,
                                              options_.prepare_ahead)) {
  CHECK(!segments_.empty());
}

Log::~Log() = default;

Status Log::failed(Status status) {
  if (!status.ok() && health_.ok()) health_ = status;
  return status;
}

Status Log::sync_file(env::File& file) {
  if (!options_.on_sync) return file.sync_data();
  const auto start = std::chrono::steady_clock::now();
  const Status status = file.sync_data();
  options_.on_sync(std::chrono::steady_clock::now() - start);
  return status;
}

void Log::stage(const raft::HardState* state, std::span<const raft::Entry> entries) {
  for (const raft::Entry& entry : entries) encoder_.add_entry(entry);
  if (!entries.empty()) last_index_ = entries.back().index;
  if (state == nullptr || *state == raft::HardState()) return;
  encoder_.add_state(*state);
  state_ = *state;
}

void Log::stage_snapshot(const SnapshotRecord& snapshot) {
  encoder_.add_snapshot(snapshot);
  last_index_ = std::max(last_index_, snapshot.index);
}

Status Log::write_frames(std::string_view frames) {
  // Zeros put each byte on the disk twice: worth it only where they serve several syncs.
  constexpr size_t kLeastWritesServed = 8;
  const uint64_t end = offset_ + frames.size();
  if (end <= zeroed_to_ || end >= options_.segment_bytes ||
      frames.size() > options_.zeros_ahead_bytes / kLeastWritesServed) {
    return tail().write_at(offset_, frames);
  }
  zeroed_to_ = std::min(end + options_.zeros_ahead_bytes, options_.segment_bytes);
  static constexpr std::array<char, size_t{16} * 1024> kZeros{};
  std::vector<std::string_view> pieces{frames};
  for (uint64_t at = end; at < zeroed_to_; at += kZeros.size()) {
    pieces.emplace_back(kZeros.data(), std::min<uint64_t>(kZeros.size(), zeroed_to_ - at));
  }
  return tail().write_pieces_at(offset_, pieces);
}

Status Log::write(bool must_sync) {
  GATEHOUSE_RETURN_IF_ERROR(health_);
  const std::string_view frames = encoder_.frames();
  if (!frames.empty()) {
    const auto start = std::chrono::steady_clock::now();
    const Status written = write_frames(frames);
    if (!written.ok()) {
      // A part of it may be there and, if it ends within a sector, would not look unfinished.
      static_cast<void>(tail().truncate(offset_));
      return failed(written);
    }
    offset_ += frames.size();
    unsynced_ = true;
    if (options_.on_write) {
      options_.on_write(frames.size(), std::chrono::steady_clock::now() - start);
    }
    encoder_.clear();
  }
  if (offset_ >= options_.segment_bytes) return failed(cut());
  return must_sync ? sync() : Status();
}

Status Log::append(const raft::HardState* state, std::span<const raft::Entry> entries,
                   bool must_sync) {
  stage(state, entries);
  return write(must_sync);
}

Status Log::append_snapshot(const SnapshotRecord& snapshot) {
  stage_snapshot(snapshot);
  return write(true);
}

Status Log::sync() {
  GATEHOUSE_RETURN_IF_ERROR(health_);
  if (!unsynced_) return Status();
  GATEHOUSE_RETURN_IF_ERROR(failed(sync_file(tail())));
  unsynced_ = false;
  return Status();
}

// The order makes the old segment whole before the new one has a name, and the new one's head whole
// before it has one.
Status Log::cut() {
  GATEHOUSE_RETURN_IF_ERROR(tail().truncate(offset_));
  GATEHOUSE_RETURN_IF_ERROR(sync_file(tail()));
  unsynced_ = false;

  Result<std::unique_ptr<env::File>> spare = spares_->take();
  GATEHOUSE_RETURN_IF_ERROR(spare.status());
  encoder_.add_crc();
  encoder_.add_metadata(metadata_);
  if (state_ != raft::HardState()) encoder_.add_state(state_);
  GATEHOUSE_RETURN_IF_ERROR((*spare)->write_at(0, encoder_.frames()));
  const uint64_t head_bytes = encoder_.frames().size();
  encoder_.clear();
  GATEHOUSE_RETURN_IF_ERROR(sync_file(**spare));

  Segment next{{segments_.back().name.sequence + 1, last_index_ + 1}, nullptr};
  const std::string path = env::join_path(directory_, to_string(next.name));
  GATEHOUSE_RETURN_IF_ERROR(env::rename_durably(files_, (*spare)->path(), path));
  // Anew, so that errors name it as it is called now.
  Result<std::unique_ptr<env::File>> file = files_.open(path, env::OpenMode::kReadWrite);
  GATEHOUSE_RETURN_IF_ERROR(file.status());
  GATEHOUSE_RETURN_IF_ERROR((*file)->try_lock(env::File::LockKind::kOfd));
  next.file = *std::move(file);
  segments_.push_back(std::move(next));
  offset_ = head_bytes;
  zeroed_to_ = 0;
  return Status();
}

Status Log::release_before(uint64_t index) {
  GATEHOUSE_RETURN_IF_ERROR(health_);
  while (segments_.size() > 1 && segments_[1].name.first_index < index) segments_.pop_front();
  return Status();
}

}  // namespace gatehouse::wal
