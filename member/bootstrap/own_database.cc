#include "member/bootstrap/own_database.h"

#include <algorithm>

#include "member/backend/history_mark.h"
#include "member/membership/database_history.h"
#include "member/membership/history_file.h"

namespace gatehouse::member {
namespace {

// Also works for a file without a mark: each member in the database came from the log's snapshot or
// from one of its entries.
bool has_only_strangers(const replica::Storage& storage, const membership::Members& members) {
  const auto known = [&members](uint64_t id) { return members.find(id) != nullptr; };
  if (members.by_id.empty() || known(storage.identity.node_id)) return false;
  if (const auto& snapshot = storage.restored.snapshot) {
    const auto& voters = snapshot->conf_state.voters();
    if (voters.empty() || std::any_of(voters.begin(), voters.end(), known)) return false;
  }
  return std::ranges::none_of(storage.restored.entries, [&known](const raft::Entry& entry) {
    raftpb::ConfChange change;
    return entry.type == raft::EntryType::kConfChange &&
           change.ParseFromString(std::string(entry.data.view())) && known(change.node_id());
  });
}

Status foreign_database(const std::string& what) {
  return {StatusCode::kDataLoss,
          what +
              "; put this member's own file back, or replace the member. To start a new cluster "
              "from this file, use `gatehousectl snapshot restore`"};
}

}  // namespace

Status check_own_database(env::FileSystem& files, const std::string& member_directory,
                          const replica::Storage& storage, const membership::Members& members,
                          bool forced) {
  if (!forced) {
    const Result<bool> same = membership::check_database_history(files, member_directory);
    if (!same.ok()) return foreign_database(same.status().message());
    // Old releases of etcd left outdated members in the database, so their directories are exempt.
    const Result<uint64_t> seal = membership::HistoryFile(files, member_directory).read_seal();
    GATEHOUSE_RETURN_IF_ERROR(seal.status());
    if (*seal != 0 && has_only_strangers(storage, members)) {
      return foreign_database(storage.snap_directory + "/db: is from another cluster than " +
                              storage.wal_directory);
    }
    if (*same) return {};
  }
  // A full disk must not prevent the start. The next commit replaces the mark. Only a restore's
  // mark has to be gone before the log grows (replica/restored_database.h).
  const raft::Restored& log = storage.restored;
  const bool just_restored =
      log.snapshot != nullptr && log.snapshot->term == 1 && log.entries.empty();
  const Status cleared = backend::clear_history_mark(*storage.backend);
  return cleared.code() == StatusCode::kResourceExhausted && !just_restored ? Status() : cleared;
}

}  // namespace gatehouse::member
