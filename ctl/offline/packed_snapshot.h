// Snapshot files that were compressed or archived after they were saved. The format is recognized
// by the contents. gzip and zstd are read; for other archives, the error says to unpack them.
#pragma once

#include <string>

#include "common/base/result.h"
#include "common/env/file_system.h"

namespace gatehouse::ctl {

// Whether the file needs decompress_snapshot().
Result<bool> is_compressed_snapshot(const env::File& file);
// `to` is empty. It is not synced.
Status decompress_snapshot(const env::File& from, env::File& to);

// A snapshot for random access: the file itself, or a temporary copy in TMPDIR or /var/tmp.
class UnpackedSnapshot {
 public:
  UnpackedSnapshot() = default;
  ~UnpackedSnapshot();
  UnpackedSnapshot(const UnpackedSnapshot&) = delete;
  UnpackedSnapshot& operator=(const UnpackedSnapshot&) = delete;

  Status open(const env::File& file);
  const std::string& path() const { return copy_.empty() ? original_ : copy_; }
  // Replaces the copy's path in a message with the original's.
  std::string with_original_path(std::string message) const;

 private:
  std::string original_;
  std::string copy_;
};

}  // namespace gatehouse::ctl
