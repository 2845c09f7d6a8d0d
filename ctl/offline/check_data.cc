// check data-dir, check snapshot: reads every page and record of files that no member uses, and
// says what is broken and how to go on. Changes nothing.
#include <optional>

#include "common/base/hex.h"
#include "common/env/disk_file_system.h"
#include "ctl/cli/findings.h"
#include "ctl/cli/invocation.h"
#include "ctl/cli/progress.h"
#include "ctl/commands/families.h"
#include "ctl/offline/data_directory.h"
#include "ctl/offline/database_file.h"
#include "ctl/offline/own_log.h"
#include "ctl/offline/packed_snapshot.h"
#include "member/backend/read_file.h"
#include "member/membership/database_history.h"
#include "member/schema/meta.h"
#include "member/snap/snap.h"
#include "member/wal/log.h"

namespace gatehouse::ctl {
namespace {

constexpr const char* kReplace =
    "take the member out (member remove), move the directory away, add it anew (member add) and "
    "start it with --initial-cluster-state=existing: it gets the others' data. A cluster of one: "
    "snapshot restore, from the last backup or from the result of snapshot salvage";
constexpr const char* kOtherBackup =
    "use another backup, or make one from a stopped member: snapshot salvage <data directory> "
    "<file>";

// Reads all files as a start would, and changes none.
class Inspection {
 public:
  Inspection(env::FileSystem& files, const DataPaths& paths) : files_(files), paths_(paths) {}

  std::vector<Finding> run() {
    look_at_log();
    look_at_database();
    look_at_snapshots();
    look_at_both();
    return std::move(findings_);
  }

 private:
  void add(Verdict verdict, std::string about, std::string text, std::string advice = {}) {
    findings_.push_back({verdict, std::move(about), std::move(text), std::move(advice)});
  }

  void look_at_log() {
    const auto snapshots = wal::valid_snapshots(files_, paths_.wal);
    if (!snapshots.ok())
      return add(Verdict::kProblem, "log", snapshots.status().message(), kReplace);
    if (snapshots->empty()) {
      return add(Verdict::kProblem, "log", paths_.wal + ": no snapshot record", kReplace);
    }
    start_ = snapshots->back();
    Result<wal::Contents> contents = wal::read(files_, paths_.wal, *start_);
    if (!contents.ok()) return add(Verdict::kProblem, "log", contents.status().message(), kReplace);
    last_index_ = start_->index + contents->entries.size();
    add(Verdict::kOk, "log",
        paths_.wal + ": " + std::to_string(contents->entries.size()) + " entries after index " +
            std::to_string(start_->index) + ", member " + to_hex(contents->identity.node_id) +
            " of cluster " + to_hex(contents->identity.cluster_id));
    if (!contents->torn.empty()) {
      add(Verdict::kNote, "log",
          "an unfinished write at its end, as a crash leaves it: " + contents->torn,
          "nothing: the next start cuts it off");
    }
  }

  void look_at_database() {
    const Result<bool> there = files_.exists(paths_.database);
    if (there.ok() && !*there) {
      const bool whole_log = start_ && start_->index == 0;
      return add(whole_log ? Verdict::kNote : Verdict::kProblem, "database",
                 paths_.database + ": not there",
                 whole_log ? "nothing: the next start makes it again from the log" : kReplace);
    }
    const Status status =
        backend::Backend::inspect(files_, paths_.database, [this](const backend::Reader& rows) {
          applied_ = meta_number(rows, schema::kConsistentIndex);
          if (const Result<wal::Remains> log = wal::salvage(files_, paths_.wal); log.ok()) {
            own_log_ = check_own_log(files_, paths_, rows, *log);
          }
          const Result<std::string> text = describe_rows(rows);
          GATEHOUSE_RETURN_IF_ERROR(text.status());
          add(Verdict::kOk, "database",
              paths_.database + ": " + *text + ", applied up to index " +
                  std::to_string(*applied_));
          return Status();
        });
    if (status.ok()) return;
    applied_.reset();
    std::string advice = kReplace;
    if (start_ && start_->index == 0) {
      advice = "the log has everything: mv " + paths_.database + " " + paths_.database +
               ".broken, and the next start makes it again";
    }
    add(Verdict::kProblem, "database", status.message(), std::move(advice));
  }

  void look_at_snapshots() {
    const auto entries = files_.list(paths_.snap);
    if (!entries.ok()) return add(Verdict::kProblem, "snapshots", entries.status().message());
    size_t good = 0;
    for (const env::DirectoryEntry& entry : *entries) {
      if (!entry.name.ends_with(".snap")) continue;
      const Result<raft::Snapshot> snapshot =
          snap::load(files_, env::join_path(paths_.snap, entry.name));
      good += snapshot.ok() ? 1 : 0;
      if (snapshot.ok()) continue;
      const bool needed = start_ && entry.name == snap::file_name(start_->term, start_->index);
      add(Verdict::kNote, "snapshots", snapshot.status().message(),
          needed
              ? "gatehouse-member starts without it, and makes another; etcd goes back to the one "
                "before"
              : "nothing: it is an old one");
    }
    add(Verdict::kOk, "snapshots", paths_.snap + ": " + std::to_string(good) + " can be read");
  }

  // The log must go on where the database ends.
  void look_at_both() {
    if (!start_ || !applied_ || !last_index_) return;
    if (const auto own = membership::check_database_history(files_, paths_.member); !own.ok())
      return add(Verdict::kProblem, "log, database", own.status().message(), kReplace);
    if (!own_log_.ok()) return add(Verdict::kProblem, "log, database", own_log_.message());
    if (*applied_ < start_->index) {
      const Result<bool> received = files_.exists(snap::database_path(paths_.snap, start_->index));
      if (received.ok() && *received) {
        return add(Verdict::kNote, "log, database", "a snapshot of the leader is not in place yet",
                   "nothing: the next start does it");
      }
      add(Verdict::kProblem, "log, database",
          paths_.database + ": holds everything up to index " + std::to_string(*applied_) +
              ", but the log begins after the snapshot at " + std::to_string(start_->index),
          kReplace);
    } else if (*applied_ > *last_index_) {
      add(Verdict::kProblem, "log, database",
          paths_.wal + ": the log ends at index " + std::to_string(*last_index_) +
              ", but the database holds " + std::to_string(*applied_),
          kReplace);
    } else {
      add(Verdict::kOk, "log, database", "one goes on where the other ends");
    }
  }

  env::FileSystem& files_;
  const DataPaths& paths_;
  std::vector<Finding> findings_;
  std::optional<wal::SnapshotRecord> start_;
  std::optional<uint64_t> last_index_;
  std::optional<uint64_t> applied_;
  Status own_log_;
};

std::vector<Finding> inspect_backup(env::FileSystem& files, const std::string& path) {
  std::vector<Finding> findings;
  const Result<bool> whole = check_saved_hash(files, path);
  if (!whole.ok()) {
    findings.push_back({Verdict::kProblem, "hash", whole.status().message(), kOtherBackup});
  } else if (*whole) {
    findings.push_back({Verdict::kOk, "hash", path + ": the bytes are those that were saved"});
  } else {
    findings.push_back({Verdict::kNote, "hash", path + ": has none, as a copied database",
                        "snapshot restore takes it with --skip-hash-check"});
  }
  const Result<backend::FileContents> contents = backend::read_file(files, path);
  const Result<std::string> rows =
      contents.ok() ? describe_rows(*contents->reader) : Result<std::string>(contents.status());
  if (rows.ok()) {
    findings.push_back({Verdict::kOk, "database", path + ": " + *rows});
  } else {
    findings.push_back({Verdict::kProblem, "database", rows.status().message(), kOtherBackup});
  }
  return findings;
}

}  // namespace

Exit run_check_data_directory(Invocation& in) {
  CTL_RETURN_IF_FAILED(in.prepare_output());
  env::DiskFileSystem files;
  DataPaths paths;
  CTL_RETURN_IF_FAILED(find_data(in, files, paths));
  // Members keep it locked; so does this, to keep them out.
  const auto lock = files.open(paths.database, env::OpenMode::kRead);
  if (lock.ok()) CTL_RETURN_IF_ERROR(wait_for_lock(**lock, in.flags.duration("timeout")));
  const Waiting waiting("reading " + in.words[0]);
  return emit_findings(in.out, Inspection(files, paths).run());
}

Exit run_check_snapshot(Invocation& in) {
  if (in.words.size() != 1) return bad_arguments("check snapshot requires exactly one argument");
  CTL_RETURN_IF_FAILED(in.prepare_output());
  env::DiskFileSystem files;
  const auto lock = files.open(in.words[0], env::OpenMode::kRead);
  CTL_RETURN_IF_ERROR(lock.status());
  CTL_RETURN_IF_ERROR(wait_for_lock(**lock, in.flags.duration("timeout")));
  UnpackedSnapshot unpacked;
  CTL_RETURN_IF_ERROR(unpacked.open(**lock));
  const Waiting waiting("reading " + in.words[0]);
  std::vector<Finding> findings = inspect_backup(files, unpacked.path());
  for (Finding& finding : findings) finding.text = unpacked.with_original_path(finding.text);
  return emit_findings(in.out, findings);
}

}  // namespace gatehouse::ctl
