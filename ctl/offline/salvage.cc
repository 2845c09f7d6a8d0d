// `snapshot salvage`: a snapshot of the intact rows of a damaged database and of the log after it.
#include "member/backend/salvage.h"

#include <algorithm>
#include <set>

#include "common/codec/sha256.h"
#include "common/env/disk_file_system.h"
#include "common/env/replace_file.h"
#include "ctl/cli/findings.h"
#include "ctl/cli/go_text.h"
#include "ctl/cli/invocation.h"
#include "ctl/cli/progress.h"
#include "ctl/commands/families.h"
#include "ctl/offline/data_directory.h"
#include "ctl/offline/database_file.h"
#include "ctl/offline/own_log.h"
#include "etcd/key_value.h"
#include "member/backup/reader/database.h"
#include "member/membership/database_history.h"
#include "member/schema/meta.h"
#include "member/snap/snap.h"
#include "member/wal/salvage.h"

namespace gatehouse::ctl {
namespace {

const std::vector<backend::Change>& intact_rows(const backend::Remains& remains,
                                                backend::Bucket bucket) {
  return remains.rows[static_cast<size_t>(bucket)];
}

uint64_t applied_index_of(const backend::Remains& remains) {
  for (const backend::Change& row : intact_rows(remains, backend::Bucket::kMeta)) {
    if (row.key == schema::kConsistentIndex) return schema::decode_number(row.value);
  }
  return 0;
}

int64_t last_intact_revision(const backend::Remains& remains) {
  const auto& rows = intact_rows(remains, backend::Bucket::kKey);
  const auto last = rows.empty() ? std::nullopt : schema::parse_revision_key(rows.back().key);
  return last ? last->revision.main : 0;
}

class Salvage {
 public:
  Salvage(env::FileSystem& files, const DataPaths& paths, const std::string& output)
      : files_(files), paths_(paths), output_(output), scratch_(output + ".part") {}
  ~Salvage() { static_cast<void>(files_.remove_file(scratch_)); }

  Result<std::vector<Finding>> run() {
    static_cast<void>(files_.remove_file(scratch_));  // of an interrupted run
    Result<wal::Remains> log = wal::salvage(files_, paths_.wal);
    GATEHOUSE_RETURN_IF_ERROR(log.status());
    log_ = *std::move(log);
    GATEHOUSE_RETURN_IF_ERROR(rebuild(read_database()));
    report_log();
    GATEHOUSE_RETURN_IF_ERROR(save());
    return std::move(findings_);
  }

 private:
  Result<backend::Remains> read_database() {
    GATEHOUSE_RETURN_IF_ERROR(membership::check_database_history(files_, paths_.member).status());
    Result<backend::Remains> remains = backend::salvage(files_, paths_.database);
    if (!remains.ok() || applied_index_of(*remains) < log_.snapshot_index) {
      // The member may have stopped before it installed the leader's snapshot.
      auto received =
          backend::salvage(files_, snap::database_path(paths_.snap, log_.snapshot_index));
      if (received.ok()) return received;
    }
    if (remains.ok() && applied_index_of(*remains) == 0)
      return Status(StatusCode::kDataLoss, paths_.database + ": is empty");
    return remains;
  }

  // Prefers a verified database, then a log of the whole history, then what is left of the
  // database.
  Status rebuild(const Result<backend::Remains>& database) {
    if (!database.ok()) {
      if (!log_.from_empty) {
        return {StatusCode::kDataLoss, database.status().message() + "; and " + paths_.wal +
                                           " does not contain the whole history. Restore a backup"};
      }
      findings_.push_back(
          {Verdict::kNote, "database", "rebuilt from the log: " + database.status().message()});
      return replay();
    }
    const uint64_t index = applied_index_of(*database);
    const bool verified = database->sealed && database->gaps.empty();
    if (!verified && log_.from_empty && log_.reach_from(0) >= index) {
      GATEHOUSE_RETURN_IF_ERROR(replay());
      if (revision_ >= last_intact_revision(*database)) {
        findings_.push_back({Verdict::kNote, "database", "rebuilt from the log"});
        return {};
      }
      // The database has rows that did not come from this log.
      GATEHOUSE_RETURN_IF_ERROR(files_.remove_file(scratch_));
    }
    if (!database->sealed) {
      findings_.push_back(
          {Verdict::kNote, "database",
           paths_.database + ": has no checksums, so its values were not verified"});
    }
    applied_ = index;
    GATEHOUSE_RETURN_IF_ERROR(copy_rows(*database));
    return replay();
  }

  void report_log() {
    const std::string after = "writes after revision " + std::to_string(revision_);
    const std::string place = log_.damage.empty() ? paths_.wal : log_.damage;
    const char* const advice = "prefer another member or a backup if it has a later revision";
    if (log_.last_index == 0) {
      findings_.push_back({Verdict::kProblem, "log",
                           paths_.wal + ": is missing or empty; " + after + " may be lost",
                           "pass --wal-dir if the log is elsewhere"});
    } else if (applied_ < log_.last_index) {
      findings_.push_back({Verdict::kProblem, "log",
                           place + ": entry " + std::to_string(applied_ + 1) + " of " +
                               std::to_string(log_.last_index) + " is missing; " + after +
                               " are lost",
                           advice});
    } else if (log_.damaged_end || applied_ > log_.last_index) {
      findings_.push_back({Verdict::kProblem, "log",
                           place + ": the end is damaged or incomplete; " + after + " may be lost",
                           advice});
    } else if (!log_.damage.empty()) {
      findings_.push_back(
          {Verdict::kNote, "log", place + ": damaged, but no needed entry is affected"});
    }
  }

  Status copy_rows(const backend::Remains& remains) {
    constexpr size_t kCommitBytes = size_t{16} << 20;
    const auto database = backend::Backend::open(files_, scratch_, {.no_sync = true});
    GATEHOUSE_RETURN_IF_ERROR(database.status());
    backend::Writer& writer = (*database)->writer();
    size_t bytes = 0;
    for (size_t i = 0; i < backend::kBucketCount; ++i) {
      for (const backend::Change& row : remains.rows[i]) {
        writer.put(static_cast<backend::Bucket>(i), row.key, row.value);
        bytes += row.key.size() + row.value.size();
        if (bytes < kCommitBytes) continue;
        bytes = 0;
        writer.end();
        GATEHOUSE_RETURN_IF_ERROR((*database)->commit());
      }
    }
    for (const backend::Remains::Gap& gap : remains.gaps) fill(gap, writer);
    writer.end();
    GATEHOUSE_RETURN_IF_ERROR((*database)->commit());
    return check_own_log(files_, paths_, *(*database)->read(), log_);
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
  Status replay() {
    constexpr int64_t kDefaultMinimumLeaseTtl = 2;
    const auto database = backup::Database::open(scratch_, kDefaultMinimumLeaseTtl);
    GATEHOUSE_RETURN_IF_ERROR(database.status());
    backup::Header header;
    header.decodes_like_etcd = 1;
    for (const uint64_t last = log_.reach_from(applied_); applied_ < last; ++applied_) {
      const raft::Entry& entry = log_.entries.at(applied_ + 1);
      if (entry.type != raft::EntryType::kNormal || entry.data.view().empty()) continue;
      GATEHOUSE_RETURN_IF_ERROR(
          (*database)->apply(header, {.index = entry.index, .request = entry.data}));
    }
    revision_ = (*database)->revision();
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
    GATEHOUSE_RETURN_IF_ERROR((*file)->sync_data());
    return files_.sync_directory(env::parent_directory(output_));
  }

  env::FileSystem& files_;
  const DataPaths& paths_;
  const std::string output_;
  const std::string scratch_;
  wal::Remains log_;
  uint64_t applied_ = 0;  // the last entry in the scratch database
  int64_t revision_ = 0;
  std::set<std::string> lost_;
  std::vector<Finding> findings_;
};

}  // namespace

Exit run_snapshot_salvage(Invocation& in) {
  if (in.words.size() != 2)
    return bad_arguments("snapshot salvage requires a data directory and a file name");
  CTL_RETURN_IF_FAILED(in.prepare_output());
  env::DiskFileSystem files;
  const DataPaths paths = data_paths(in);
  const auto lock = files.open(paths.database, env::OpenMode::kRead);
  if (lock.ok()) CTL_RETURN_IF_ERROR(wait_for_lock(**lock, in.flags.duration("timeout")));
  const Waiting waiting("salvaging " + in.words[0]);
  const Result<std::vector<Finding>> findings = Salvage(files, paths, in.words[1]).run();
  CTL_RETURN_IF_ERROR(findings.status());
  return emit_findings(in.out, *findings);
}

}  // namespace gatehouse::ctl
