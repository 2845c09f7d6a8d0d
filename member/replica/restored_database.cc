#include "member/replica/restored_database.h"

#include "member/backend/history_mark.h"
#include "member/replica/snapshot_transfer.h"

namespace gatehouse::replica {
namespace {

uint64_t count_rows(const backend::Reader& rows, backend::Bucket bucket, uint64_t limit) {
  uint64_t count = 0;
  rows.scan(bucket, {}, {}, [&](std::string_view, std::string_view) { return ++count < limit; });
  return count;
}

}  // namespace

Status check_restored_database(env::FileSystem& files, const std::string& path,
                               const backend::Reader& rows, const LogExtent& log) {
  // A restore writes one entry of term 1 per member, and a snapshot record after the last.
  const auto applied = applied_position(rows);
  if (applied.term != 1 || applied.index != count_rows(rows, backend::Bucket::kMembers, UINT64_MAX))
    return {};
  if (log.snapshot_index == applied.index && log.last_index == applied.index) return {};
  const Result<uint32_t> mark = backend::read_history_mark(files, path);
  GATEHOUSE_RETURN_IF_ERROR(mark.status());
  // etcdutl and earlier releases set no mark, but the entries that found a cluster write no keys.
  const bool unexplained_keys =
      log.snapshot_index < applied.index && count_rows(rows, backend::Bucket::kKey, 1) > 0;
  if (*mark != kRestoredMark && !unexplained_keys) return {};
  return {StatusCode::kFailedPrecondition,
          path + ": was restored, but the write-ahead log in " + log.directory +
              " is not from that restore; move the data directory and the log aside, and restore "
              "again with this member's --data-dir and, if it has one, --wal-dir"};
}

}  // namespace gatehouse::replica
