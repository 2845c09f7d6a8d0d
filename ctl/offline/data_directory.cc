#include "ctl/offline/data_directory.h"

#include "ctl/cli/invocation.h"
#include "member/mvcc/file_rows.h"
#include "member/schema/meta.h"
#include "member/wal/log.h"

namespace gatehouse::ctl {

DataPaths data_paths(const Invocation& in) {
  return data_paths(in.words[0], in.flags.text("wal-dir"));
}

DataPaths data_paths(const std::string& directory, const std::string& log) {
  DataPaths paths;
  paths.member = env::join_path(directory, "member");
  paths.snap = env::join_path(paths.member, "snap");
  paths.database = env::join_path(paths.snap, "db");
  paths.wal = log.empty() ? env::join_path(paths.member, "wal") : log;
  return paths;
}

Exit find_data(const Invocation& in, env::FileSystem& files, DataPaths& paths) {
  if (in.words.size() != 1) return bad_arguments("one data directory is needed");
  paths = data_paths(in);
  const Result<bool> there = wal::exists(files, paths.wal);
  CTL_RETURN_IF_ERROR(there.status());
  if (*there) return {};
  return {kExitError, paths.wal + ": no write-ahead log (--wal-dir, if it is elsewhere)"};
}

Result<std::string> describe_rows(const backend::Reader& rows) {
  const Result<mvcc::RowSummary> summary = mvcc::summarize_rows(rows);
  GATEHOUSE_RETURN_IF_ERROR(summary.status());
  return "revision " + std::to_string(summary->revision) + ", " +
         std::to_string(summary->living_keys) + " keys";
}

uint64_t meta_number(const backend::Reader& rows, std::string_view key) {
  std::string_view value;
  return rows.get(backend::Bucket::kMeta, key, value) ? schema::decode_number(value) : 0;
}

}  // namespace gatehouse::ctl
