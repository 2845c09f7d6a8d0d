#include "proxy/mirror/copy_file.h"

#include <memory>
#include <span>
#include <utility>

#include "common/base/hex.h"
#include "common/base/prefix.h"
#include "common/codec/crc32c.h"
#include "common/codec/fixed.h"
#include "common/codec/proto_fields.h"
#include "common/codec/sha256.h"

namespace gatehouse::mirror {

namespace {

constexpr std::string_view kMagic = "gatehouse-mirror";
constexpr uint32_t kFormatVersion = 1;
// A release that does not know this restriction must not read the file at all.
constexpr uint32_t kInternalOnlyVersion = 2;
constexpr uint64_t kStampAt = 20;
constexpr uint64_t kStampBytes = 20;
constexpr uint64_t kFramesAt = kStampAt + kStampBytes;
constexpr uint64_t kFrameHeadBytes = 8;
constexpr size_t kFrameBytes = 1024 * 1024;

constexpr uint32_t kPair = 1;

// Of the first frame (format.md).
enum Head : uint32_t { kPrefix = 1, kClusterId, kMemberId, kRaftTerm, kVersion, kKeys, kHistoryId };

constexpr std::string_view kSuffix = ".mirror";
constexpr std::string_view kMaking = ".tmp";

std::string encode_stamp(int64_t revision, int64_t time_ms) {
  std::string stamp;
  codec::append_little_endian(stamp, static_cast<uint64_t>(time_ms));
  codec::append_little_endian(stamp, static_cast<uint64_t>(revision));
  codec::append_little_endian(stamp, codec::crc32c(stamp));
  return stamp;
}

std::string encode_head(const Copy& copy) {
  std::string head;
  if (!copy.prefix.empty()) codec::append_bytes_field(head, kPrefix, copy.prefix);
  codec::append_uint64_field(head, kClusterId, copy.cluster_id);
  codec::append_uint64_field(head, kMemberId, copy.member_id);
  codec::append_uint64_field(head, kRaftTerm, copy.raft_term);
  codec::append_int64_field(head, kVersion, copy.version);
  codec::append_uint64_field(head, kKeys, copy.tree.size());
  codec::append_uint64_field(head, kHistoryId, copy.history_id);
  return head;
}

class Writer {
 public:
  explicit Writer(env::File& file) : file_(file) {}

  // An empty payload is the end.
  Status add(std::string_view payload) {
    crc_ = codec::crc32c(payload, crc_);
    char head[kFrameHeadBytes];
    codec::store_little_endian(head, static_cast<uint32_t>(payload.size()));
    codec::store_little_endian(head + 4, crc_);
    const std::string_view pieces[] = {{head, sizeof(head)}, payload};
    GATEHOUSE_RETURN_IF_ERROR(file_.write_pieces_at(at_, pieces));
    at_ += sizeof(head) + payload.size();
    return Status();
  }

 private:
  env::File& file_;
  uint64_t at_ = kFramesAt;
  uint32_t crc_ = 0;
};

Status write_all(env::File& file, const Copy& copy) {
  GATEHOUSE_RETURN_IF_ERROR(file.truncate(0));
  std::string begin(kMagic);
  codec::append_little_endian(begin, copy.internal_only ? kInternalOnlyVersion : kFormatVersion);
  begin += encode_stamp(copy.revision, copy.time_ms);
  GATEHOUSE_RETURN_IF_ERROR(file.write_at(0, begin));
  Writer writer(file);
  GATEHOUSE_RETURN_IF_ERROR(writer.add(encode_head(copy)));
  std::string pairs;
  Status status;
  copy.tree.visit({std::string_view("\0", 1), std::string_view("\0", 1)}, [&](const Entry& entry) {
    codec::append_bytes_field(pairs, kPair, entry.record());
    if (pairs.size() < kFrameBytes) return true;
    status = writer.add(pairs);
    pairs.clear();
    return status.ok();
  });
  GATEHOUSE_RETURN_IF_ERROR(status);
  if (!pairs.empty()) GATEHOUSE_RETURN_IF_ERROR(writer.add(pairs));
  GATEHOUSE_RETURN_IF_ERROR(writer.add(""));
  return file.sync_data();
}

class Loader {
 public:
  Loader(env::File& file, uint64_t size) : file_(file), size_(size) {}

  Result<Copy> run(std::string_view prefix) {
    Copy copy;
    GATEHOUSE_RETURN_IF_ERROR(read_begin(copy));
    GATEHOUSE_RETURN_IF_ERROR(next_frame());
    uint64_t keys = 0;
    GATEHOUSE_RETURN_IF_ERROR(read_head(copy, keys));
    if (copy.prefix != prefix) return damaged("the file belongs to another prefix");
    const std::string end = prefix_end(prefix);
    const KeyRange range{prefix.empty() ? std::string_view("\0", 1) : prefix, end};
    while (true) {
      GATEHOUSE_RETURN_IF_ERROR(next_frame());
      if (payload_.empty()) break;
      GATEHOUSE_RETURN_IF_ERROR(read_pairs(range, copy));
    }
    if (copy.tree.size() != keys)
      return damaged("the number of keys does not match the recorded count");
    if (next_ != size_) return damaged("unexpected data after the last frame");
    return copy;
  }

 private:
  // Of the frame that was read last.
  Status damaged(std::string_view what) const {
    return Status(StatusCode::kDataLoss,
                  file_.path() + " at offset " + std::to_string(at_) + ": " + std::string(what));
  }

  Status read(uint64_t bytes) {
    at_ = next_;
    if (bytes > size_ - next_) return damaged("the file is truncated");
    payload_.resize(bytes);
    const std::span<char> to(payload_);
    const Result<size_t> got = file_.read_at(next_, std::as_writable_bytes(to));
    if (!got.ok()) return got.status();
    if (*got != bytes) return damaged("the file is truncated");
    next_ += bytes;
    return Status();
  }

  Status read_begin(Copy& copy) {
    GATEHOUSE_RETURN_IF_ERROR(read(kStampAt));
    if (!std::string_view(payload_).starts_with(kMagic)) return damaged("not a mirror file");
    const auto version = codec::load_little_endian<uint32_t>(payload_.data() + kMagic.size());
    copy.internal_only = version == kInternalOnlyVersion;
    if (version != kFormatVersion && !copy.internal_only) {
      return damaged("written in version " + std::to_string(version) + " of the format, this is " +
                     std::to_string(kFormatVersion));
    }
    GATEHOUSE_RETURN_IF_ERROR(read(kStampBytes));
    const char* const stamp = payload_.data();
    copy.time_ms = static_cast<int64_t>(codec::load_little_endian<uint64_t>(stamp));
    copy.revision = static_cast<int64_t>(codec::load_little_endian<uint64_t>(stamp + 8));
    if (payload_ != encode_stamp(copy.revision, copy.time_ms)) {
      return damaged("the checksum of the stamp does not match");
    }
    if (copy.revision <= 0 || copy.time_ms < 0) return damaged("the stamp has an invalid revision");
    return Status();
  }

  Status next_frame() {
    GATEHOUSE_RETURN_IF_ERROR(read(kFrameHeadBytes));
    const uint64_t frame_at = at_;
    const auto size = codec::load_little_endian<uint32_t>(payload_.data());
    const auto crc = codec::load_little_endian<uint32_t>(payload_.data() + 4);
    const Status status = read(size);
    at_ = frame_at;
    if (!status.ok()) return damaged("the file ends within a frame");
    crc_ = codec::crc32c(payload_, crc_);
    if (crc_ != crc) return damaged("the checksum does not match");
    return Status();
  }

  Status read_head(Copy& copy, uint64_t& keys) const {
    codec::ProtoFields fields(payload_);
    while (fields.next()) {
      if (fields.number() == kPrefix) copy.prefix.assign(fields.bytes());
      if (fields.number() == kClusterId) copy.cluster_id = fields.uint64();
      if (fields.number() == kMemberId) copy.member_id = fields.uint64();
      if (fields.number() == kRaftTerm) copy.raft_term = fields.uint64();
      if (fields.number() == kVersion) copy.version = fields.int64();
      if (fields.number() == kHistoryId) copy.history_id = fields.uint64();
      if (fields.number() == kKeys) keys = fields.uint64();
    }
    return fields.ok() ? Status() : damaged("no message");
  }

  Status read_pairs(const KeyRange& range, Copy& copy) {
    codec::ProtoFields fields(payload_);
    while (fields.next()) {
      if (fields.number() != kPair || !fields.is_bytes())
        return damaged("malformed key-value pair");
      EntryRef entry = EntryRef::parse(fields.bytes());
      if (!entry || !range.contains(entry->key()))
        return damaged("a key-value pair is invalid or outside the range");
      if (last_ && entry->key() <= last_->key()) return damaged("keys out of order");
      if (entry->revisions().modified > copy.revision)
        return damaged("a key is newer than the file's revision");
      last_ = entry;
      copy.tree.put(std::move(entry));
    }
    return fields.ok() ? Status() : damaged("no message");
  }

  env::File& file_;
  const uint64_t size_;
  uint64_t at_ = 0;
  uint64_t next_ = 0;
  std::string payload_;
  uint32_t crc_ = 0;
  EntryRef last_;
};

}  // namespace

std::string copy_path(std::string_view directory, std::string_view prefix) {
  const codec::Sha256::Digest digest = codec::sha256(prefix);
  std::string name = bytes_to_hex(std::span(digest).first(8));
  return env::join_path(directory, name.append(kSuffix));
}

bool is_copy_name(std::string_view name) {
  if (name.ends_with(kMaking)) name.remove_suffix(kMaking.size());
  return name.ends_with(kSuffix);
}

Status write_copy(env::FileSystem& files, const std::string& path, const Copy& copy) {
  const std::string making = path + std::string(kMaking);
  {
    Result<std::unique_ptr<env::File>> file = files.open(making, env::OpenMode::kCreate, 0600);
    if (!file.ok()) return file.status();
    GATEHOUSE_RETURN_IF_ERROR(write_all(**file, copy));
  }
  GATEHOUSE_RETURN_IF_ERROR(files.rename(making, path));
  return files.sync_directory(path.substr(0, path.rfind('/')));
}

Status stamp_copy(env::FileSystem& files, const std::string& path, int64_t revision,
                  int64_t time_ms) {
  Result<std::unique_ptr<env::File>> file = files.open(path, env::OpenMode::kReadWrite);
  if (!file.ok()) return file.status();
  GATEHOUSE_RETURN_IF_ERROR((*file)->write_at(kStampAt, encode_stamp(revision, time_ms)));
  return (*file)->sync_data();
}

Result<Copy> read_copy(env::FileSystem& files, const std::string& path, std::string_view prefix) {
  const Result<std::unique_ptr<env::File>> file = files.open(path, env::OpenMode::kRead);
  if (!file.ok()) return file.status();
  const Result<uint64_t> size = (*file)->size();
  if (!size.ok()) return size.status();
  return Loader(**file, *size).run(prefix);
}

}  // namespace gatehouse::mirror
