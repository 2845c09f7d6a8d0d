// The objects of a backup and their names, as format.md specifies them. Pure; any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"
#include "member/raft/payload.h"

namespace gatehouse::backup {

inline constexpr uint32_t kFormatVersion = 1;
// Uncompressed size of a snapshot part. A log segment ends with the record that reaches it.
inline constexpr size_t kChunkBytes = size_t{8} << 20;
// Bounds the memory that reading one object can take.
inline constexpr size_t kMaxObjectBytes = size_t{1} << 30;
// Some object stores limit the writes to one key to this rate.
inline constexpr uint64_t kRewriteIntervalMs = 1'000;

// The state of a cluster after one request.
struct Point {
  uint64_t index = 0;
  int64_t revision = 0;
  uint64_t time_ms = 0;
  // Distinguishes histories that have the same index. Names do not contain it.
  uint64_t fingerprint = 0;

  friend bool operator==(const Point&, const Point&) = default;
};

// "revision 12 (2026-03-01T12:00:00.250Z)"
std::string describe(const Point& point);

// One applied request.
struct Record {
  uint64_t index = 0;
  uint64_t term = 0;
  int64_t revision = 0;  // of the store afterwards
  uint64_t time_ms = 0;
  raft::Payload request;
  // If not 0, the member may have been behind: the commit was between this time and time_ms.
  uint64_t earliest_ms = 0;

  // Hashes the request.
  Point point() const;

  friend bool operator==(const Record&, const Record&) = default;
};

enum class Kind : uint32_t {
  kHead = 1,
  kSegment = 2,
  kSnapshot = 3,
  kPart = 4,
  kClaim = 5,
  kLabel = 6,
  kCheck = 7
};

struct Header {
  uint64_t cluster_id = 0;
  uint64_t writer = 0;  // member id
  uint64_t written_ms = 0;
  Point last = {};
  Point after = {};                // segment: the point that it continues
  uint64_t changes_hash = 0;       // segment: see hash_changes(); 0 if unknown
  uint64_t bytes = 0;              // snapshot: database size; part: offset; segment: sources merged
  uint64_t minimum_lease_ttl = 0;  // snapshot: needed to replay lease grants
  uint64_t decodes_like_etcd = 0;  // segment: 1, or 0 if its writer decoded strictly
  uint64_t complete_ms = 0;  // head: later requests were committed after this time; 0 if unknown
  uint64_t slot = 0;         // head: selects the second heads that extend it
  // head: the ID of the cluster that the writer's flags would found; 0 if unknown
  uint64_t configured_id = 0;

  friend bool operator==(const Header&, const Header&) = default;
};

struct Object {
  Header header;
  std::string body;
  std::string trailer;  // 5d0c108 skips it
};

inline Status data_loss(std::string message) { return {StatusCode::kDataLoss, std::move(message)}; }
inline Status misplaced(const std::string& path) {
  return data_loss(path + " is damaged: its contents do not match its name");
}

// A trailer requires a body.
std::string encode_object(Kind kind, const Header& header, std::string_view body = {},
                          std::string_view trailer = {});
// DataLoss if it is damaged; Unimplemented if it has a later format version.
Result<Object> decode_object(Kind kind, std::string_view bytes, bool with_body = true);

// The body of a segment.
std::string encode_records(const Point& after, std::span<const Record> records);
// Never empty. DataLoss unless the records lead from header.after to header.last.
Result<std::vector<Record>> decode_records(const Object& segment);

// Paths are relative to the target; parse() takes their last component.
struct SegmentName {
  uint64_t after_index = 0;
  Point last;
  uint64_t bytes = 0;  // as listed

  static std::optional<SegmentName> parse(std::string_view file);
  std::string path(const std::string& generation) const;
};

struct SnapshotName {
  Point point;
  uint64_t writer = 0;
  bool archived = false;  // a daily or weekly snapshot, which has no log

  static std::optional<SnapshotName> parse(std::string_view file);
  // The snapshot that a part belongs to.
  static std::optional<SnapshotName> parse_part(std::string_view file);
  std::string path(const std::string& generation) const;
  std::string part_path(const std::string& generation, uint64_t number) const;

  friend bool operator==(const SnapshotName&, const SnapshotName&) = default;
};

// Sorts before every name that starts with `index` or a higher number.
std::string name_before(uint64_t index);

std::string generation_name(uint64_t time_ms, uint64_t random);
bool is_generation_name(std::string_view name);
inline std::string head_path(const std::string& generation) { return generation + "/head"; }
inline constexpr uint64_t kHeadSlots = 32;
// One path for slot 0, and two for each slot from 1 to kHeadSlots.
std::vector<std::string> second_head_paths(const std::string& generation, uint64_t slot);
inline std::string label_path(const std::string& generation) { return generation + "/label"; }
inline std::string check_path(const std::string& generation) { return generation + "/check"; }
inline std::string claim_path(const std::string& generation) { return generation + "/claim"; }

}  // namespace gatehouse::backup
