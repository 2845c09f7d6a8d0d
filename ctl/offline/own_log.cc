#include "ctl/offline/own_log.h"

#include <set>

#include "common/base/hex.h"
#include "ctl/cli/go_text.h"
#include "member/membership/history_file.h"
#include "member/replica/restored_database.h"
#include "member/schema/meta.h"

namespace gatehouse::ctl {

Status check_own_log(env::FileSystem& files, const DataPaths& paths, const backend::Reader& rows,
                     const wal::Remains& log) {
  if (log.member_id == 0 || log.last_index == 0) return {};
  GATEHOUSE_RETURN_IF_ERROR(replica::check_restored_database(
      files, paths.database, rows, {paths.wal, log.snapshot_index, log.last_index}));
  // Old releases of etcd left outdated members in the database, so their directories are exempt.
  const Result<uint64_t> seal = membership::HistoryFile(files, paths.member).read_seal();
  if (!seal.ok() || *seal == 0) return {};
  std::set<std::string> members;
  for (const auto bucket : {backend::Bucket::kMembers, backend::Bucket::kMembersRemoved}) {
    rows.scan(bucket, {}, {}, [&](std::string_view id, std::string_view) {
      members.emplace(id);
      return true;
    });
    if (members.empty() || members.contains(to_hex(log.member_id))) return {};
  }
  // A member that was joining may not have applied its own addition.
  const uint64_t applied = meta_number(rows, schema::kConsistentIndex);
  for (const auto& [index, entry] : log.entries) {
    raftpb::ConfChange change;
    if (entry.type != raft::EntryType::kConfChange ||
        !change.ParseFromString(std::string(entry.data.view()))) {
      continue;
    }
    const bool added_later = index > applied && change.node_id() == log.member_id;
    if (added_later || members.contains(to_hex(change.node_id()))) return {};
  }
  return {StatusCode::kFailedPrecondition, paths.database + ": is from another cluster than " +
                                               paths.wal + "; pass this member's own --wal-dir"};
}

}  // namespace gatehouse::ctl
