#include "member/membership/history_file.h"

#include <span>
#include <utility>

#include "common/base/check.h"
#include "common/base/hex.h"
#include "common/codec/crc32c.h"
#include "common/codec/fixed.h"
#include "common/env/replace_file.h"
#include "member/schema/member_json.h"

namespace gatehouse::membership {
namespace {

// snap::remove_unfinished() spares these.
constexpr std::string_view kSealPrefix = "tmp-history-";
constexpr size_t kMaxHistoryFileBytes = size_t{64} << 10;
constexpr size_t kFrameHeadBytes = 8;
constexpr size_t kStampBytes = 1024;
constexpr size_t kStampOffset = kSnapshotHeadBytes - kStampBytes;
constexpr size_t kBoltMetaBytes = 80;

std::string frame(std::string_view payload, uint32_t seed) {
  std::string out;
  codec::append_big_endian(out, static_cast<uint32_t>(payload.size()));
  codec::append_big_endian(out, codec::crc32c(payload, seed));
  return out.append(payload);
}

std::optional<std::string_view> unframe(std::string_view bytes, uint32_t seed) {
  if (bytes.size() < kFrameHeadBytes) return std::nullopt;
  const std::string_view payload =
      bytes.substr(kFrameHeadBytes, codec::load_big_endian<uint32_t>(bytes.data()));
  if (payload.empty() || !bytes.starts_with(frame(payload, seed))) return std::nullopt;
  return payload;
}

uint32_t stamp_seed(std::string_view head) {
  return codec::crc32c(head.substr(0, kBoltMetaBytes), 0);
}

}  // namespace

HistoryFile::HistoryFile(env::FileSystem& files, std::string member_directory)
    : files_(files),
      directory_(std::move(member_directory)),
      path_(env::join_path(directory_, kName)),
      snap_directory_(env::join_path(directory_, "snap")) {}

Result<std::optional<HistoryRecord>> HistoryFile::read() const {
  std::optional<HistoryRecord> record;
  const auto file = files_.open(path_, env::OpenMode::kRead);
  if (file.status().code() == StatusCode::kNotFound) return record;
  GATEHOUSE_RETURN_IF_ERROR(file.status());
  std::string bytes(kMaxHistoryFileBytes, '\0');
  const Result<size_t> size = (*file)->read_at(0, std::as_writable_bytes(std::span(bytes)));
  GATEHOUSE_RETURN_IF_ERROR(size.status());
  bytes.resize(*size);
  if (const auto payload = unframe(bytes, 0)) record = decode_record(*payload);
  if (!record) return Status(StatusCode::kDataLoss, path_ + " is damaged");
  return record;
}

Status HistoryFile::write(const HistoryRecord& record) const {
  return env::replace_file(files_, path_, frame(encode_record(record), 0));
}

Result<uint64_t> HistoryFile::read_seal() const {
  const auto entries = files_.list(snap_directory_);
  GATEHOUSE_RETURN_IF_ERROR(entries.status());
  for (const env::DirectoryEntry& entry : *entries) {
    if (!entry.name.starts_with(kSealPrefix)) continue;
    if (const auto directory = parse_hex(entry.name.substr(kSealPrefix.size()))) return *directory;
  }
  return uint64_t{0};
}

Status HistoryFile::seal(uint64_t directory) const {
  CHECK(directory != 0);
  const std::string path = env::join_path(snap_directory_, kSealPrefix) + to_hex(directory);
  GATEHOUSE_RETURN_IF_ERROR(files_.open(path, env::OpenMode::kCreate).status());
  return files_.sync_directory(snap_directory_);
}

Status HistoryFile::unseal() const {
  const auto entries = files_.list(snap_directory_);
  GATEHOUSE_RETURN_IF_ERROR(entries.status());
  for (const env::DirectoryEntry& entry : *entries) {
    if (!entry.name.starts_with(kSealPrefix)) continue;
    GATEHOUSE_RETURN_IF_ERROR(files_.remove_file(env::join_path(snap_directory_, entry.name)));
    GATEHOUSE_RETURN_IF_ERROR(files_.sync_directory(snap_directory_));
  }
  return Status();
}

void stamp_snapshot(std::string& head, const etcd::History& history) {
  if (head.size() < kSnapshotHeadBytes) return;
  const std::string stamp = frame(etcd::encode_history(history), stamp_seed(head));
  CHECK(stamp.size() <= kStampBytes);
  head.replace(kStampOffset, stamp.size(), stamp);
}

etcd::History history_of_snapshot(std::string_view head) {
  if (head.size() < kSnapshotHeadBytes) return {};
  const auto payload = unframe(head.substr(kStampOffset, kStampBytes), stamp_seed(head));
  return etcd::decode_history(payload.value_or("")).value_or(etcd::History());
}

}  // namespace gatehouse::membership
