#include "member/backup/format.h"

#include <zstd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <type_traits>

#include "common/codec/crc32c.h"
#include "common/codec/fixed.h"
#include "common/codec/sha256.h"
#include "common/codec/varint.h"
#include "member/backup/clock.h"

namespace gatehouse::backup {
namespace {

constexpr std::string_view kMagic = "GHBACKUP";
constexpr size_t kVersionOffset = 8;
constexpr size_t kKindOffset = 12;
constexpr size_t kFieldsOffset = 16;
constexpr size_t kBodyOffset = 128;
constexpr size_t kChecksumBytes = 4;
// Every put pays for compressing the log, so it uses a level without entropy coding.
constexpr int kLogLevel = -1;
constexpr int kSnapshotLevel = 1;
constexpr size_t kSkippableHeaderBytes = 8;
constexpr size_t kNameDigits = 12;

// Defines the order of the fields on disk.
template <typename H, typename Visit>
void for_each_field(Kind kind, H& header, Visit visit) {
  visit(header.cluster_id);
  visit(header.writer);
  visit(header.written_ms);
  for (auto* point : {&header.last, &header.after}) {
    visit(point->index);
    visit(point->revision);
    visit(point->time_ms);
    visit(point->fingerprint);
  }
  visit(kind == Kind::kHead ? header.slot : header.changes_hash);
  visit(kind == Kind::kHead ? header.complete_ms : header.bytes);
  if (kind == Kind::kHead) {
    visit(header.configured_id);
  } else {
    visit(kind == Kind::kSegment ? header.decodes_like_etcd : header.minimum_lease_ttl);
  }
}

std::string padded(uint64_t number) {
  const std::string digits = std::to_string(number);
  return std::string(kNameDigits - std::min(kNameDigits, digits.size()), '0') + digits;
}

std::string point_name(const Point& point) {
  return padded(point.index) + "-" + padded(static_cast<uint64_t>(point.revision)) + "-" +
         padded(point.time_ms);
}

// N numbers as padded() writes them, separated by hyphens and followed by `suffix`.
template <size_t N>
std::optional<std::array<uint64_t, N>> parse_numbers(std::string_view file,
                                                     std::string_view suffix) {
  std::array<uint64_t, N> numbers{};
  for (size_t i = 0; i < N; ++i) {
    std::from_chars(file.data(), file.data() + file.size(), numbers[i]);
    const std::string expected = padded(numbers[i]).append(i + 1 < N ? "-" : suffix);
    if (!file.starts_with(expected)) return std::nullopt;
    file.remove_prefix(expected.size());
  }
  return file.empty() ? std::optional(numbers) : std::nullopt;
}

template <size_t N>
std::optional<SnapshotName> parse_snapshot_name(std::string_view file, std::string_view suffix) {
  const auto n = parse_numbers<N>(file, suffix);
  if (!n) return std::nullopt;
  return SnapshotName{{(*n)[0], static_cast<int64_t>((*n)[1]), (*n)[2]}, (*n)[3]};
}

}  // namespace

std::string describe(const Point& point) {
  return "revision " + std::to_string(point.revision) + " (" + format_time(point.time_ms) + ")";
}

Point Record::point() const {
  std::string position;
  codec::append_little_endian(position, index);
  codec::append_little_endian(position, term);
  codec::Sha256 hash;
  hash.update(position);
  hash.update(request.view());
  const codec::Sha256::Digest digest = hash.finish();
  return {index, revision, time_ms,
          codec::load_little_endian<uint64_t>(reinterpret_cast<const char*>(digest.data()))};
}

std::string encode_object(Kind kind, const Header& header, std::string_view body,
                          std::string_view trailer) {
  std::string out(kMagic);
  codec::append_little_endian(out, kFormatVersion);
  codec::append_little_endian(out, static_cast<uint32_t>(kind));
  for_each_field(kind, header, [&](auto field) {
    codec::append_little_endian(out, static_cast<uint64_t>(field));
  });
  CHECK(out.size() == kBodyOffset);
  if (!body.empty()) {
    const size_t bound = ZSTD_compressBound(body.size());
    out.resize(kBodyOffset + bound);
    const size_t size = ZSTD_compress(out.data() + kBodyOffset, bound, body.data(), body.size(),
                                      kind == Kind::kSegment ? kLogLevel : kSnapshotLevel);
    CHECK_MSG(!ZSTD_isError(size), ZSTD_getErrorName(size));
    out.resize(kBodyOffset + size);
  }
  if (!trailer.empty()) {
    CHECK(!body.empty());
    codec::append_little_endian(out, uint32_t{ZSTD_MAGIC_SKIPPABLE_START});
    codec::append_little_endian(out, static_cast<uint32_t>(trailer.size()));
    out += trailer;
  }
  codec::append_little_endian(out, codec::crc32c(out));
  return out;
}

Result<Object> decode_object(Kind kind, std::string_view bytes, bool with_body) {
  const auto word = [bytes](size_t at) { return codec::load_little_endian<uint32_t>(&bytes[at]); };
  if (bytes.size() < kBodyOffset + kChecksumBytes) return data_loss("truncated");
  if (!bytes.starts_with(kMagic)) return data_loss("not a backup object");
  bytes.remove_suffix(kChecksumBytes);
  if (codec::crc32c(bytes) != word(bytes.size())) return data_loss("checksum mismatch");
  if (word(kVersionOffset) != kFormatVersion) {
    return Status(StatusCode::kUnimplemented, "format version " +
                                                  std::to_string(word(kVersionOffset)) +
                                                  " requires a newer release of Gatehouse");
  }
  if (word(kKindOffset) != static_cast<uint32_t>(kind)) return data_loss("wrong kind of object");
  Object object;
  bytes.remove_prefix(kFieldsOffset);
  for_each_field(kind, object.header, [&](auto& field) {
    field = static_cast<std::remove_reference_t<decltype(field)>>(
        codec::load_little_endian<uint64_t>(bytes.data()));
    bytes.remove_prefix(sizeof(uint64_t));
  });
  if (bytes.empty() || !with_body) return object;
  // The library's two error values are also above the limit.
  const auto size = ZSTD_getFrameContentSize(bytes.data(), bytes.size());
  if (size > kMaxObjectBytes) return data_loss("invalid uncompressed size");
  object.body.resize(size);
  if (ZSTD_decompress(object.body.data(), size, bytes.data(), bytes.size()) != size) {
    return data_loss("invalid compressed data");
  }
  const size_t frame = ZSTD_findFrameCompressedSize(bytes.data(), bytes.size());
  if (!ZSTD_isError(frame) && frame + kSkippableHeaderBytes < bytes.size()) {
    object.trailer = bytes.substr(frame + kSkippableHeaderBytes);
  }
  return object;
}

std::string encode_records(const Point& after, std::span<const Record> records) {
  constexpr size_t kTypicalOverhead = 8;
  size_t size = 0;
  for (const Record& record : records) size += record.request.size() + kTypicalOverhead;
  std::string out;
  out.reserve(size);
  Point previous = after;
  for (const Record& record : records) {
    codec::append_varint(out, record.index - previous.index);
    codec::append_varint(out, record.term);
    codec::append_varint(
        out, static_cast<uint64_t>(record.revision) - static_cast<uint64_t>(previous.revision));
    codec::append_varint(out, record.time_ms - previous.time_ms);
    codec::append_varint(out, record.request.size());
    out += record.request.view();
    previous = {record.index, record.revision, record.time_ms};
  }
  return out;
}

Result<std::vector<Record>> decode_records(const Object& segment) {
  std::vector<Record> records;
  Point at = segment.header.after;
  for (std::string_view rest = segment.body; !rest.empty();) {
    std::array<uint64_t, 5> fields{};
    for (uint64_t& field : fields) {
      if (codec::take_varint(rest, field) != codec::VarintParse::kOk) {
        return data_loss("invalid record");
      }
    }
    const auto [entries, term, revisions, elapsed_ms, size] = fields;
    if (at.index + entries <= at.index || size == 0 || size > rest.size()) {
      return data_loss("invalid record");
    }
    at = {at.index + entries, static_cast<int64_t>(static_cast<uint64_t>(at.revision) + revisions),
          at.time_ms + elapsed_ms};
    records.push_back(
        {at.index, term, at.revision, at.time_ms, raft::Payload(rest.substr(0, size))});
    rest.remove_prefix(size);
  }
  if (records.empty() || records.back().point() != segment.header.last) {
    return data_loss("the records do not match the header");
  }
  return records;
}

std::optional<SegmentName> SegmentName::parse(std::string_view file) {
  const auto n = parse_numbers<4>(file, ".log");
  if (!n || (*n)[0] >= (*n)[1]) return std::nullopt;
  return SegmentName{(*n)[0], {(*n)[1], static_cast<int64_t>((*n)[2]), (*n)[3]}};
}

std::string SegmentName::path(const std::string& generation) const {
  return generation + "/log/" + padded(after_index) + "-" + point_name(last) + ".log";
}

std::optional<SnapshotName> SnapshotName::parse(std::string_view file) {
  return parse_snapshot_name<4>(file, ".snapshot");
}

std::optional<SnapshotName> SnapshotName::parse_part(std::string_view file) {
  return parse_snapshot_name<5>(file, ".part");
}

std::string SnapshotName::path(const std::string& generation) const {
  return generation + (archived ? "/archive/" : "/snapshots/") + point_name(point) + "-" +
         padded(writer) + ".snapshot";
}

std::string SnapshotName::part_path(const std::string& generation, uint64_t number) const {
  return generation + (archived ? "/archive/" : "/parts/") + point_name(point) + "-" +
         padded(writer) + "-" + padded(number) + ".part";
}

std::string name_before(uint64_t index) {
  // A number with more than kNameDigits sorts in its place only among those that start with 0.
  const std::string name = padded(index);
  return index > 0 && name.starts_with('0') ? name : "";
}

std::string generation_name(uint64_t time_ms, uint64_t random) {
  constexpr uint64_t kEightDigits = 100'000'000;
  return format_basic_time(time_ms) + "-" + padded(random % kEightDigits).substr(kNameDigits - 8);
}

std::vector<std::string> second_head_paths(const std::string& generation, uint64_t slot) {
  if (slot == 0) return {generation + "/head2"};
  const std::string path = generation + "/head2-" + std::to_string(slot);
  return {path + "a", path + "b"};
}

bool is_generation_name(std::string_view name) {
  constexpr std::string_view kPattern = "00000000T000000Z-00000000";
  return std::equal(name.begin(), name.end(), kPattern.begin(), kPattern.end(),
                    [](char c, char p) { return p == '0' ? c >= '0' && c <= '9' : c == p; });
}

}  // namespace gatehouse::backup
