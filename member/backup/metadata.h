// What a backup records about itself: its owner, the retention that was promised, and the hashes of
// merged segments. See format.md. Pure; any thread.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "etcd/history.h"
#include "member/backup/format.h"
#include "member/backup/options.h"

namespace gatehouse::backup {

// Whose a generation is and where it began. All zero if that is not recorded.
struct Label {
  etcd::History history;
  uint64_t start_index = 0;
  uint64_t start_ms = 0;
  bool forked = false;  // another generation of the history had different entries
};
// A whole object.
std::string encode_label(const Label& label);
Result<Label> decode_label(const Object& object);

struct Policy {
  uint64_t retention_ms = 0;  // 0: unknown
  uint64_t daily = 0;
  uint64_t weekly = 0;

  static Policy of(const Options& options);
  // Keeps everything that either policy keeps.
  Policy combined_with(const Policy& other) const;
  friend bool operator==(const Policy&, const Policy&) = default;
};

// The body of a manifest. It is empty in those of 5d0c108.
struct ManifestBody {
  Policy policy;
  std::map<uint64_t, uint64_t> ages_ms;  // see Ages
  friend bool operator==(const ManifestBody&, const ManifestBody&) = default;
};
std::string encode_manifest_body(const ManifestBody& body);
Result<ManifestBody> decode_manifest_body(std::string_view bytes);

// The body of a check: where the listings of a generation can start. Everything with a lower number
// at the start of its name has been deleted. In a versioned bucket each such object has left a
// delete marker, which the server would have to read.
struct Floors {
  uint64_t log = 0;
  uint64_t snapshots = 0;  // and their parts
  uint64_t archive = 0;

  // Floors only rise, unless objects are undeleted, so the higher of two is also true.
  Floors combined_with(const Floors& other) const;
  friend bool operator==(const Floors&, const Floors&) = default;
};
std::string encode_floors(const Floors& floors);
// Zero if the body is invalid, or empty as it is up to 0.4.0.
Floors decode_floors(std::string_view bytes);

// The end of a segment as it was first written, with its hash of the changes.
struct Checkpoint {
  uint64_t index = 0;
  int64_t after_revision = 0;
  uint64_t changes_hash = 0;
  friend bool operator==(const Checkpoint&, const Checkpoint&) = default;
};
// The trailer of a merged segment.
std::string encode_checkpoints(const std::vector<Checkpoint>& checkpoints);
Result<std::vector<Checkpoint>> decode_checkpoints(std::string_view bytes);

// The part of a trailer that holds Record::earliest_ms; empty if no record is late. The results for
// consecutive records can be concatenated.
std::string encode_delays(std::span<const Record> records);
// Sets earliest_ms in the segment's records, and returns the checkpoints.
Result<std::vector<Checkpoint>> decode_trailer(std::string_view bytes, std::span<Record> records);

}  // namespace gatehouse::backup
