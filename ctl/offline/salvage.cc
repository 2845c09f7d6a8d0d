// `snapshot salvage`: a snapshot of the intact rows of a damaged database and of the log after it.
#include "member/backend/salvage.h"

#include <algorithm>
#include <set>

#include "common/codec/sha256.h"
#include "common/env/disk_file_system.h"
#include "ctl/cli/findings.h"
#include "ctl/cli/go_text.h"
#include "ctl/cli/invocation.h"
#include "ctl/cli/progress.h"
#include "ctl/commands/families.h"
#include "ctl/offline/data_directory.h"
#include "ctl/offline/database_file.h"
#include "etcd/key_value.h"
#include "member/backup/database.h"
#include "member/schema/meta.h"
#include "member/wal/log.h"

namespace gatehouse::ctl {
namespace {

class Salvage {
 public:
  Salvage(env::FileSystem& files, const DataPaths& paths, const std::string& output)
      : files_(files), paths_(paths), output_(output), scratch_(output + ".part") {}
  ~Salvage() { static_cast<void>(files_.remove_file(scratch_)); }

  Result<std::vector<Finding>> run() {
    static_cast<void>(files_.remove_file(scratch_));  // of an interrupted run
    auto starts = wal::valid_snapshots(files_, paths_.wal);
    GATEHOUSE_RETURN_IF_ERROR(starts.status());
    // A log without a snapshot contains the whole history.
    if (!starts->empty() && starts->back().index > 0) GATEHOUSE_RETURN_IF_ERROR(copy_rows());
    std::erase_if(*starts, [this](const auto& start) { return start.index > applied_; });
    if (starts->empty()) {
      return Status(StatusCode::kDataLoss,
                    paths_.wal + ": does not continue from the database; restore a backup");
    }
    GATEHOUSE_RETURN_IF_ERROR(replay(starts->back()));
    GATEHOUSE_RETURN_IF_ERROR(save());
    return std::move(findings_);
  }

 private:
  Status copy_rows() {
    constexpr size_t kCommitBytes = size_t{16} << 20;
    const Result<backend::Remains> remains = backend::salvage(files_, paths_.database);
    GATEHOUSE_RETURN_IF_ERROR(remains.status());
    const auto database = backend::Backend::open(files_, scratch_, {.no_sync = true});
    GATEHOUSE_RETURN_IF_ERROR(database.status());
    backend::Writer& writer = (*database)->writer();
    size_t bytes = 0;
    for (size_t i = 0; i < backend::kBucketCount; ++i) {
      for (const backend::Change& row : remains->rows[i]) {
        writer.put(static_cast<backend::Bucket>(i), row.key, row.value);
        bytes += row.key.size() + row.value.size();
        if (bytes < kCommitBytes) continue;
        bytes = 0;
        writer.end();
        GATEHOUSE_RETURN_IF_ERROR((*database)->commit());
      }
    }
    for (const backend::Remains::Gap& gap : remains->gaps) fill(gap, writer);
    writer.end();
    applied_ = meta_number(*(*database)->read(), schema::kConsistentIndex);
    return (*database)->commit();
  }

  // Lost changes become deletions, so that older values of their keys do not reappear.
  void fill(const backend::Remains::Gap& gap, backend::Writer& writer) {
    const std::string page = "page " + std::to_string(gap.page) + " is damaged: ";
    if (gap.bucket != backend::Bucket::kKey) {
      findings_.push_back({Verdict::kProblem, "database",
                           page + "rows of the bucket " +
                               go_quote(backend::bucket_name(gap.bucket)) + " may be lost",
                           "check the leases, users and roles after the restore"});
      return;
    }
    const auto low = schema::parse_revision_key(gap.low);
    const auto high = schema::parse_revision_key(gap.high);
    findings_.push_back(
        {Verdict::kProblem, "database",
         page + "changes from revision " + std::to_string(low ? low->revision.main : 1) +
             (high ? " to " + std::to_string(high->revision.main) : " on") + " may be lost",
         "keys whose names were destroyed are not listed, and may have an older value. Look for "
         "\"keys that this member cannot read\" in the member's log"});
    for (const backend::Change& row : gap.legible) {
      const auto at = schema::parse_revision_key(row.key);
      etcd::KeyValue pair;
      if (!at || !etcd::parse_key_value(row.value, pair) || pair.key.empty()) continue;
      if (!at->tombstone) lost_.emplace(pair.key);
      const auto [main, sub] = at->revision;
      if (main < 1 || sub < 0 || sub > UINT32_MAX || (!at->tombstone && pair.modified != main))
        continue;
      std::string record;
      etcd::append_key_value(record, {.key = pair.key});
      writer.put(gap.bucket, schema::RevisionKey(at->revision, true), record);
    }
  }

  // Includes entries above the recorded commit index, which lags behind the acknowledgments.
  Status replay(const wal::SnapshotRecord& start) {
    constexpr int64_t kDefaultMinimumLeaseTtl = 2;
    const Result<wal::Contents> log = wal::read(files_, paths_.wal, start);
    GATEHOUSE_RETURN_IF_ERROR(log.status());
    const auto database = backup::Database::open(scratch_, kDefaultMinimumLeaseTtl);
    GATEHOUSE_RETURN_IF_ERROR(database.status());
    backup::Header header;
    header.decodes_like_etcd = 1;
    for (const raft::Entry& entry : log->entries) {
      if (entry.index <= applied_ || entry.type != raft::EntryType::kNormal ||
          entry.data.view().empty())
        continue;
      GATEHOUSE_RETURN_IF_ERROR(
          (*database)->apply(header, {.index = entry.index, .request = entry.data}));
    }
    const auto view = (*database)->view();
    for (const std::string& key : lost_) {
      if (view->count(key, {}, 0) == 0)
        findings_.push_back({Verdict::kProblem, "lost key", go_quote(key)});
    }
    return (*database)->commit();
  }

  Status save() {
    const auto database = backend::Backend::open(files_, scratch_, {.no_sync = true});
    GATEHOUSE_RETURN_IF_ERROR(database.status());
    const Result<std::string> summary = describe_rows(*(*database)->read());
    GATEHOUSE_RETURN_IF_ERROR(summary.status());
    const auto file = files_.open(output_, env::OpenMode::kCreateExclusive);
    GATEHOUSE_RETURN_IF_ERROR(file.status());
    codec::Sha256 hash;
    uint64_t size = 0;
    GATEHOUSE_RETURN_IF_ERROR((*database)->snapshot([&](uint64_t, std::string_view piece) {
      hash.update(piece);
      return (*file)->write_at(std::exchange(size, size + piece.size()), piece);
    }));
    const codec::Sha256::Digest digest = hash.finish();
    GATEHOUSE_RETURN_IF_ERROR((*file)->write_at(size, std::string(digest.begin(), digest.end())));
    findings_.push_back({Verdict::kOk, "snapshot", output_ + ": " + *summary,
                         "snapshot restore, with --bump-revision and --mark-compacted"});
    return (*file)->sync_data();
  }

  env::FileSystem& files_;
  const DataPaths& paths_;
  const std::string output_;
  const std::string scratch_;
  uint64_t applied_ = 0;
  std::set<std::string> lost_;
  std::vector<Finding> findings_;
};

}  // namespace

Exit run_snapshot_salvage(Invocation& in) {
  if (in.words.size() != 2)
    return bad_arguments("snapshot salvage requires a data directory and a file name");
  CTL_RETURN_IF_FAILED(in.prepare_output());
  env::DiskFileSystem files;
  DataPaths paths;
  CTL_RETURN_IF_FAILED(find_data(in, files, paths, /*arguments=*/2));
  const auto lock = files.open(paths.database, env::OpenMode::kRead);
  if (lock.ok()) CTL_RETURN_IF_ERROR(wait_for_lock(**lock, in.flags.duration("timeout")));
  const Waiting waiting("salvaging " + in.words[0]);
  const Result<std::vector<Finding>> findings = Salvage(files, paths, in.words[1]).run();
  CTL_RETURN_IF_ERROR(findings.status());
  return emit_findings(in.out, *findings);
}

}  // namespace gatehouse::ctl
