// Where a history is stored (format.md). It cannot be a row, because etcd hashes every bucket.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/result.h"
#include "common/env/file_system.h"
#include "member/membership/history_record.h"

namespace gatehouse::membership {

// The record and the seal of one data directory. etcd and earlier releases delete the seal when
// they start, so a record without one may no longer describe the data. All calls block.
class HistoryFile {
 public:
  static constexpr std::string_view kName = "history";

  // `member_directory` is DATA-DIR/member.
  HistoryFile(env::FileSystem& files, std::string member_directory);

  // Nothing if the file is missing. kDataLoss if it is damaged.
  Result<std::optional<HistoryRecord>> read() const;
  // Atomic and durable.
  Status write(const HistoryRecord& record) const;

  // The HistoryRecord::directory that was sealed, or 0.
  Result<uint64_t> read_seal() const;
  // Both are durable.
  Status seal(uint64_t directory) const;
  Status unseal() const;

 private:
  env::FileSystem& files_;
  const std::string directory_;
  const std::string path_;
  const std::string snap_directory_;
};

// A file of `snapshot save` carries its history in unused bytes of this many first ones.
inline constexpr size_t kSnapshotHeadBytes = 4096;
// `head` is the beginning of the file. Does nothing if it is too short.
void stamp_snapshot(std::string& head, const etcd::History& history);
// Unknown if there is no stamp, or if the database was changed after it was stamped.
etcd::History history_of_snapshot(std::string_view head);

}  // namespace gatehouse::membership
