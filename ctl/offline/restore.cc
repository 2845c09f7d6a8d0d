// snapshot restore: a data directory for the first start of a member of a new cluster. Its log says
// that the cluster's members were added, one entry each, at term 1; a snapshot of that comes next.
#include "ctl/offline/restore.h"

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <optional>
#include <span>
#include <thread>

#include "common/base/hex.h"
#include "common/config/values.h"
#include "common/env/disk_file_system.h"
#include "ctl/cli/invocation.h"
#include "ctl/cli/json.h"
#include "ctl/cli/progress.h"
#include "ctl/commands/families.h"
#include "ctl/offline/database_file.h"
#include "member/backend/backend.h"
#include "member/backend/history_mark.h"
#include "member/bootstrap/url_lookup.h"
#include "member/membership/conf_change.h"
#include "member/membership/history_file.h"
#include "member/membership/ids.h"
#include "member/membership/initial_cluster.h"
#include "member/membership/peer_urls.h"
#include "member/membership/v2.h"
#include "member/mvcc/file_rows.h"
#include "member/replica/restored_database.h"
#include "member/schema/member_json.h"
#include "member/schema/meta.h"
#include "member/schema/revision.h"
#include "member/snap/snap.h"
#include "member/wal/log.h"

namespace gatehouse::ctl {
namespace {

using backend::Bucket;
using membership::Member;

constexpr uint64_t kTerm = 1;

struct Plan {
  std::string source;
  std::string data_directory;
  std::string wal_directory;
  bool wal_apart = false;  // not in the data directory's place for it
  std::vector<Member> members;
  uint64_t member_id = 0;
  uint64_t cluster_id = 0;
  RestoreChanges changes;

  uint64_t last_index() const { return members.size(); }
  std::string member() const { return data_directory + "/member"; }
  std::string unfinished() const {
    return env::join_path(data_directory, snap::kUnfinishedRestore);
  }
  std::string new_snap() const { return unfinished() + "/snap"; }
  std::string new_wal() const { return wal_apart ? wal_directory : unfinished() + "/wal"; }
};

// The root of a new file system has this directory. It may hold recovered files, so it is kept.
bool is_lost_and_found(const std::filesystem::path& path) {
  return path.filename() == "lost+found";
}

// What a restore has made, for as long as it may fail: then all of it goes, with the directories
// that were not there before.
class Undo {
 public:
  explicit Undo(const Plan& plan) : plan_(plan) {
    if (plan.wal_apart) note_missing(plan.wal_directory);
    note_missing(plan.data_directory);
  }
  ~Undo() {
    if (kept_) return;
    std::error_code ignored;  // what cannot be removed is in the way of the next one, which says so
    std::filesystem::remove_all(plan_.unfinished(), ignored);
    if (plan_.wal_apart) {
      for (const auto& entry : std::filesystem::directory_iterator(plan_.wal_directory, ignored)) {
        if (!is_lost_and_found(entry.path())) std::filesystem::remove_all(entry.path(), ignored);
      }
      std::filesystem::remove_all(plan_.wal_directory + ".tmp", ignored);
    }
    for (const auto& directory : missing_) std::filesystem::remove(directory, ignored);
  }
  Undo(const Undo&) = delete;
  Undo& operator=(const Undo&) = delete;

  void keep() { kept_ = true; }

 private:
  // Deepest first, as they can be removed again.
  void note_missing(std::filesystem::path directory) {
    if (!directory.has_filename()) directory = directory.parent_path();  // "data/"
    std::error_code error;
    while (!directory.empty() && !std::filesystem::exists(directory, error) && !error) {
      missing_.push_back(directory);
      directory = directory.parent_path();
    }
  }

  const Plan& plan_;
  std::vector<std::filesystem::path> missing_;
  bool kept_ = false;
};

// But for what a killed restore left, which the next one removes.
bool is_empty_or_absent(const std::string& directory) {
  std::error_code error;
  if (!std::filesystem::exists(directory, error)) return !error;
  for (const auto& entry : std::filesystem::directory_iterator(directory, error)) {
    if (is_lost_and_found(entry.path())) continue;
    if (entry.path().filename() != snap::kUnfinishedRestore) return false;
  }
  return !error;
}

Exit plan_members(const Invocation& in, Plan& plan) {
  const std::string& name = in.flags.text("name");
  const auto cluster = membership::parse_initial_cluster(in.flags.text("initial-cluster"));
  CTL_RETURN_IF_ERROR(cluster.status());
  const auto advertised =
      membership::parse_urls(config::split_list(in.flags.text("initial-advertise-peer-urls")));
  CTL_RETURN_IF_ERROR(advertised.status());
  const auto check = [&](const membership::Resolve& resolve) {
    return membership::check_new_cluster(*cluster, name, *advertised, resolve);
  };
  const auto report = [](const std::string& error) {
    warn_user("failed to resolve a peer URL; retrying: " + error);
  };
  CTL_RETURN_IF_ERROR(member::compare_when_resolved(check, report));
  plan.members = membership::initial_members(*cluster, in.flags.text("initial-cluster-token"));
  std::vector<uint64_t> ids;
  for (const Member& member : plan.members) {
    ids.push_back(member.id);
    if (member.name == name) plan.member_id = member.id;
  }
  plan.cluster_id = membership::cluster_id(ids);
  return {};
}

Exit make_plan(const Invocation& in, Plan& plan) {
  plan.source = in.words[0];
  CTL_RETURN_IF_FAILED(plan_members(in, plan));
  plan.data_directory = in.flags.text("data-dir");
  if (plan.data_directory.empty()) plan.data_directory = in.flags.text("name") + ".etcd";
  plan.wal_directory = in.flags.text("wal-dir");
  const std::string own_wal = plan.member() + "/wal";
  if (plan.wal_directory.empty()) plan.wal_directory = own_wal;
  plan.wal_apart = std::filesystem::path(plan.wal_directory + "/").lexically_normal() !=
                   std::filesystem::path(own_wal + "/").lexically_normal();
  for (const auto& [flag, directory] :
       {std::pair("data-dir", plan.data_directory), std::pair("wal-dir", plan.wal_directory)}) {
    if (!is_empty_or_absent(directory)) {
      return {kExitError,
              std::string(flag) + " " + go_quote(directory) + " not empty or could not be read"};
    }
  }
  return {};
}

raftpb::ConfState conf_state_of(const Plan& plan) {
  raftpb::ConfState state;
  for (const Member& member : plan.members) state.add_voters(member.id);
  return state;
}

void clear(backend::Backend& database, Bucket bucket) {
  std::vector<std::string> keys;
  database.read()->scan(bucket, {}, {}, [&](std::string_view key, std::string_view) {
    keys.emplace_back(key);
    return true;
  });
  for (const std::string& key : keys) database.writer().remove(bucket, key);
}

// The members choose the ID when they first run, so that all hosts agree and no two restores do.
Status write_history(env::FileSystem& files, const Plan& plan, const backend::Reader& rows) {
  int64_t revision = std::max<int64_t>(plan.changes.revision, 1);
  const auto note = [&revision](std::string_view key, std::string_view) {
    if (const auto row = schema::parse_revision_key(key))
      revision = std::max(revision, row->revision.main);
    return true;
  };
  if (plan.changes.revision == 0) {
    rows.scan(Bucket::kKey, {}, {}, note);
    std::string_view compacted;
    if (rows.get(Bucket::kMeta, schema::kScheduledCompaction, compacted)) note(compacted, {});
  }
  membership::HistoryRecord record;
  record.history = plan.changes.parent.child(etcd::History::Origin::kRestored, revision);
  record.start_index = plan.last_index();
  return membership::HistoryFile(files, plan.unfinished()).write(record);
}

Result<etcd::History> read_snapshot_history(env::FileSystem& files, const std::string& path) {
  const auto file = files.open(path, env::OpenMode::kRead);
  GATEHOUSE_RETURN_IF_ERROR(file.status());
  std::string head(membership::kSnapshotHeadBytes, '\0');
  const Result<size_t> size = (*file)->read_at(0, std::as_writable_bytes(std::span(head)));
  GATEHOUSE_RETURN_IF_ERROR(size.status());
  // The backend would initialize an empty file.
  if (*size == 0) return Status(StatusCode::kDataLoss, "the snapshot is empty");
  return membership::history_of_snapshot(head);
}

bool is_compaction_pending(const backend::Reader& rows) {
  const auto revision = [&rows](std::string_view name) -> int64_t {
    std::string_view value;
    rows.get(Bucket::kMeta, name, value);
    const auto key = schema::parse_revision_key(value);
    return key ? key->revision.main : 0;
  };
  return revision(schema::kScheduledCompaction) > revision(schema::kFinishedCompaction);
}

// A store resumes the scheduled compaction when it is opened.
Status finish_compaction(backend::Backend& database) {
  if (!is_compaction_pending(*database.read())) return {};
  const auto store =
      mvcc::Store::open(database, {.compaction_batch = 50'000, .compaction_sleep_ms = 0});
  GATEHOUSE_RETURN_IF_ERROR(store.status());
  while (is_compaction_pending(*database.read())) {
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
    (*store)->publish();
    GATEHOUSE_RETURN_IF_ERROR(database.commit());
    GATEHOUSE_RETURN_IF_ERROR(database.damage());
  }
  return {};
}

Status shrink_database(backend::Backend& database) {
  const Waiting waiting("compacting and defragmenting the database");
  GATEHOUSE_RETURN_IF_ERROR(finish_compaction(database));
  Status status = database.defragment();
  if (status.code() != StatusCode::kResourceExhausted) return status;
  log_line("warn",
           "no space to defragment the database, which may exceed its quota; free some and run "
           "`gatehousectl defrag --data-dir`",
           [&](JsonWriter& json) { json.field("error", status.message()); });
  return database.health();
}

// The backup's cluster is forgotten, the new one's members are who there is. Its confState stays,
// as etcdutl leaves it: a member starts from the snapshot's.
Status rewrite_database(env::FileSystem& files, const Plan& plan) {
  auto opened = backend::Backend::open(files, plan.new_snap() + "/db", {});
  GATEHOUSE_RETURN_IF_ERROR(opened.status());
  backend::Backend& database = **opened;
  backend::mark_commits(database, [] { return replica::kRestoredMark; });
  GATEHOUSE_RETURN_IF_ERROR(write_history(files, plan, *database.read()));
  backend::Writer& writer = database.writer();
  clear(database, Bucket::kMembers);
  clear(database, Bucket::kMembersRemoved);
  if (plan.changes.clear_alarms) clear(database, Bucket::kAlarm);
  for (const Member& member : plan.members) {
    writer.put(Bucket::kMembers, to_hex(member.id), schema::member_json(member));
  }
  writer.put(Bucket::kMeta, schema::kConsistentIndex, schema::encode_number(plan.last_index()));
  writer.put(Bucket::kMeta, schema::kTerm, schema::encode_number(kTerm));
  if (plan.changes.bump > 0) {
    // A row without a key, at the revision to go on after; the compaction takes it away.
    int64_t revision = plan.changes.revision;
    if (revision == 0) {
      const Result<mvcc::RowSummary> rows = mvcc::summarize_rows(*database.read());
      GATEHOUSE_RETURN_IF_ERROR(rows.status());
      revision = rows->revision;
    }
    if (plan.changes.bump >= static_cast<uint64_t>(INT64_MAX - revision)) {
      return invalid_argument("--bump-revision is too large: the revision would overflow");
    }
    const schema::RevisionKey last({revision + static_cast<int64_t>(plan.changes.bump), 0});
    writer.append(Bucket::kKey, last, "");
    writer.put(Bucket::kMeta, schema::kScheduledCompaction, last);
  }
  writer.end();
  GATEHOUSE_RETURN_IF_ERROR(database.commit());
  return plan.changes.shrink ? shrink_database(database) : Status();
}

Status write_log(env::FileSystem& files, const Plan& plan) {
  const wal::Identity identity{plan.member_id, plan.cluster_id};
  GATEHOUSE_RETURN_IF_ERROR(wal::create(files, plan.new_wal(), identity));
  auto opened = wal::open(files, plan.new_wal(), {}, {.prepare_ahead = false});
  GATEHOUSE_RETURN_IF_ERROR(opened.status());
  std::vector<raft::Entry> entries;
  for (const raftpb::ConfChange& change : membership::bootstrap_changes(plan.members)) {
    entries.push_back({kTerm, entries.size() + 1, raft::EntryType::kConfChange,
                       raft::Payload(change.SerializeAsString())});
  }
  const raft::HardState state{kTerm, plan.members.front().id, plan.last_index()};
  GATEHOUSE_RETURN_IF_ERROR(opened->log->append(&state, entries, true));
  // The file comes before the record that names it.
  membership::Members members;
  for (const Member& member : plan.members) members.by_id[member.id] = member;
  const raft::Snapshot snapshot{plan.last_index(), kTerm, conf_state_of(plan),
                                raft::Payload(membership::v2_snapshot(members, plan.last_index()))};
  GATEHOUSE_RETURN_IF_ERROR(snap::save(files, plan.new_snap(), snapshot));
  return opened->log->append_snapshot({plan.last_index(), kTerm, conf_state_of(plan)});
}

// The log comes last: a database without one is refused by a start.
Status put_in_place(env::FileSystem& files, const Plan& plan) {
  GATEHOUSE_RETURN_IF_ERROR(files.sync_directory(plan.new_snap()));
  GATEHOUSE_RETURN_IF_ERROR(files.create_directories(plan.member()));
  GATEHOUSE_RETURN_IF_ERROR(files.rename(plan.new_snap(), plan.member() + "/snap"));
  constexpr std::string_view kHistory = membership::HistoryFile::kName;
  GATEHOUSE_RETURN_IF_ERROR(files.rename(env::join_path(plan.unfinished(), kHistory),
                                         env::join_path(plan.member(), kHistory)));
  if (!plan.wal_apart) GATEHOUSE_RETURN_IF_ERROR(files.rename(plan.new_wal(), plan.wal_directory));
  GATEHOUSE_RETURN_IF_ERROR(files.sync_directory(plan.member()));
  GATEHOUSE_RETURN_IF_ERROR(files.remove_tree(plan.unfinished()));
  return files.sync_directory(plan.data_directory);
}

void log_step(const Plan& plan, std::string_view message) {
  log_line("info", message, [&](JsonWriter& json) {
    json.field("path", plan.source)
        .field("wal-dir", plan.wal_directory)
        .field("data-dir", plan.data_directory)
        .field("snap-dir", plan.member() + "/snap");
  });
}

// Only the file is restored, so that every host gets the same data from it. A member's database
// lacks the writes that are only in its log. That may be in a --wal-dir, so the file's name decides.
Exit refuse_member_database(const std::string& source) {
  std::error_code ignored;
  if (!std::filesystem::canonical(source, ignored).string().ends_with("/snap/db")) return {};
  return bad_arguments(source +
                       " lacks the acknowledged writes that are only in the member's write-ahead "
                       "log. Run `gatehousectl snapshot salvage` on the data directory, and "
                       "restore its result. If the log is lost, copy the file to another name");
}

// Checking and unpacking a snapshot need random access, so the input is saved first.
Status copy_database_from_stdin(env::FileSystem& files, const std::string& to, bool check_hash) {
  const std::string saved = to + ".stdin";
  const auto file = files.open(saved, env::OpenMode::kCreateExclusive);
  GATEHOUSE_RETURN_IF_ERROR(file.status());
  std::string buffer(size_t{1} << 20, '\0');
  uint64_t offset = 0;
  while (const size_t size = std::fread(buffer.data(), 1, buffer.size(), stdin)) {
    GATEHOUSE_RETURN_IF_ERROR((*file)->write_at(offset, std::string_view(buffer).substr(0, size)));
    offset += size;
  }
  if (offset == 0 || std::ferror(stdin) != 0)
    return invalid_argument("cannot read a snapshot from stdin");
  GATEHOUSE_RETURN_IF_ERROR(copy_database(files, saved, to, check_hash));
  return files.remove_file(saved);
}

void log_members(const Plan& plan) {
  for (const Member& member : plan.members) {
    log_line("info", "added member", [&](JsonWriter& json) {
      json.field("cluster-id", to_hex(plan.cluster_id));
      json.field("local-member-id", to_hex(plan.member_id));
      json.field("added-peer-id", to_hex(member.id));
      json.key("added-peer-peer-urls").begin_array();
      for (const std::string& url : member.peer_urls) json.value(url);
      json.end_array().field("added-peer-is-learner", member.is_learner);
    });
  }
}

}  // namespace

Exit restore_directory(const Invocation& in, const WriteDatabase& write) {
  Plan plan;
  CTL_RETURN_IF_FAILED(make_plan(in, plan));
  log_step(plan, "restoring snapshot");
  env::DiskFileSystem files;
  Undo undo(plan);
  CTL_RETURN_IF_ERROR(files.remove_tree(plan.unfinished()));
  CTL_RETURN_IF_ERROR(env::create_directories_durably(files, plan.new_snap()));
  CTL_RETURN_IF_FAILED(write(plan.new_snap() + "/db", plan.changes));
  plan.cluster_id ^= plan.changes.cluster_id_mask;
  CTL_RETURN_IF_ERROR(rewrite_database(files, plan));
  CTL_RETURN_IF_ERROR(write_log(files, plan));
  CTL_RETURN_IF_ERROR(put_in_place(files, plan));
  undo.keep();
  log_members(plan);
  log_step(plan, "restored snapshot");
  return {};
}

Exit run_snapshot_restore(Invocation& in) {
  if (in.words.size() != 1) return bad_arguments("snapshot restore requires exactly one argument");
  CTL_RETURN_IF_FAILED(in.prepare_output());
  const uint64_t bump = in.flags.unsigned_integer("bump-revision");
  if ((bump > 0) != in.flags.boolean("mark-compacted")) {
    return bad_arguments("--mark-compacted required if --revision-bump > 0");
  }
  CTL_RETURN_IF_FAILED(refuse_member_database(in.words[0]));
  return restore_directory(in, [&](const std::string& path, RestoreChanges& changes) {
    changes.bump = bump;
    env::DiskFileSystem files;
    const bool check_hash = !in.flags.boolean("skip-hash-check");
    CTL_RETURN_IF_ERROR(in.words[0] == "-" ? copy_database_from_stdin(files, path, check_hash)
                                           : copy_database(files, in.words[0], path, check_hash));
    const Result<etcd::History> parent = read_snapshot_history(files, path);
    if (!parent.ok()) CTL_RETURN_IF_ERROR(parent.status().with_context(in.words[0]));
    changes.parent = *parent;
    return Exit();
  });
}

}  // namespace gatehouse::ctl
