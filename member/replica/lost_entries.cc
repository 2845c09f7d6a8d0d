#include "member/replica/lost_entries.h"

#include "common/base/hex.h"
#include "member/schema/member_json.h"

namespace gatehouse::replica {

Status lost_entries_error(uint64_t member_id, std::string_view evidence) {
  const std::string id = to_hex(member_id);
  return Status(StatusCode::kDataLoss,
                "member " + id + " has lost data: " + std::string(evidence) +
                    ". Check that --data-dir"
                    " is the right directory. To rejoin, stop this member, move its data directory "
                    "aside, run `gatehousectl member remove " +
                    id +
                    "` and `gatehousectl member add NAME --peer-urls=URL`, and start it with the "
                    "settings that this prints, including --initial-cluster-state=existing. If the "
                    "cluster has two members, restart the other one once with --force-new-cluster "
                    "instead of `member remove`. The steps are in docs/recovery.md#lost-disk");
}

Status mark_lost_entries(env::FileSystem& files, const std::string& snap_directory) {
  const std::string path = env::join_path(snap_directory, kLostEntriesMarker);
  GATEHOUSE_RETURN_IF_ERROR(files.open(path, env::OpenMode::kCreate).status());
  return files.sync_directory(snap_directory);
}

Status check_lost_entries(env::FileSystem& files, const std::string& snap_directory,
                          uint64_t member_id) {
  const std::string path = env::join_path(snap_directory, kLostEntriesMarker);
  const Result<bool> marked = files.exists(path);
  if (!marked.ok() || !*marked) return marked.status();
  return lost_entries_error(member_id, path + " records that acknowledged entries are missing");
}

Status clear_lost_entries(env::FileSystem& files, const std::string& snap_directory) {
  const std::string path = env::join_path(snap_directory, kLostEntriesMarker);
  const Result<bool> marked = files.exists(path);
  if (!marked.ok() || !*marked) return marked.status();
  GATEHOUSE_RETURN_IF_ERROR(files.remove_file(path));
  return files.sync_directory(snap_directory);
}

}  // namespace gatehouse::replica
