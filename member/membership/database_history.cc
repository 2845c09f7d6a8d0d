#include "member/membership/database_history.h"

#include "member/backend/history_mark.h"
#include "member/membership/history_file.h"

namespace gatehouse::membership {

Result<bool> check_database_history(env::FileSystem& files, const std::string& member_directory) {
  const std::string path = env::join_path(member_directory, "snap/db");
  const HistoryFile file(files, member_directory);
  const Result<uint32_t> mark = backend::read_history_mark(files, path);
  const Result<uint64_t> seal = file.read_seal();
  const auto stored = file.read();
  if (!mark.ok() || *mark == 0 || !seal.ok() || *seal == 0 || !stored.ok()) return false;
  const HistoryRecord record = stored->value_or(HistoryRecord());
  const etcd::History& history = record.history;
  if (record.directory != *seal || !history.known()) return false;
  if (*mark == backend::history_mark(history.id)) return true;
  // The same log continues under a new ID after etcd has run on it.
  if (history.origin == etcd::History::Origin::kAdopted && !history.ancestors.empty() &&
      *mark == backend::history_mark(history.ancestors.front().id)) {
    return false;
  }
  return Status(StatusCode::kDataLoss,
                path + ": is from another history than its data directory, which belongs to " +
                    etcd::history_id_text(history.id));
}

}  // namespace gatehouse::membership
