// migrate directory: makes the data directory of a stopped etcd 3.4 or 3.5 one of 3.6, and says
// what it did.
#include <unistd.h>

#include <filesystem>
#include <system_error>

#include "common/base/hex.h"
#include "common/env/disk_file_system.h"
#include "common/log/log.h"
#include "ctl/cli/findings.h"
#include "ctl/cli/invocation.h"
#include "ctl/cli/progress.h"
#include "ctl/commands/families.h"
#include "ctl/offline/data_directory.h"
#include "ctl/offline/database_file.h"
#include "ctl/offline/v2_tree.h"
#include "member/backend/backend.h"
#include "member/membership/cluster.h"
#include "member/membership/release.h"
#include "member/options/version.h"
#include "member/replica/convert.h"
#include "member/replica/storage.h"
#include "member/schema/meta.h"
#include "member/snap/snap.h"

namespace gatehouse::ctl {
namespace {

using backend::Bucket;

// In the directory: on the disk that is meant for it. Members take no notice of it.
constexpr const char* kRehearsal = ".dry-run";

std::string writer_of(const replica::Storage& storage) {
  if (!storage.storage_version.empty()) return "etcd " + storage.storage_version;
  return meta_number(*storage.backend->read(), schema::kTerm) == 0 ? "etcd 3.4" : "etcd 3.5";
}

// Must precede open_storage(), after which a member no longer refuses the directory.
Exit keep_v2_keys(env::FileSystem& files, const DataPaths& paths, std::vector<Finding>& done) {
  replica::V2Tree tree;
  const Status read = replica::read_v2_tree(files, paths.snap, paths.wal, tree);
  if (!read.ok()) {
    done.push_back({Verdict::kNote, "v2 keys", "cannot read the v2 keys: " + read.message()});
    return {};
  }
  if (tree.keys().children.empty()) return {};
  CTL_RETURN_IF_ERROR(save_v2_keys(files, paths, tree));
  done.push_back({Verdict::kNote, "v2 keys",
                  "the v2 API has keys of its own: " + std::to_string(count_files(tree.keys())) +
                      ", saved in " + saved_v2_keys_path(paths),
                  "once the cluster runs, and before v2 clients do, run `gatehousectl import-v2` "
                  "with this directory as --data-dir"});
  return {};
}

// What 3.6 and later look for in a database: the term, and by whom it was written.
void mark_as_converted(const replica::Storage& storage) {
  backend::Writer& writer = storage.backend->writer();
  const raft::Restored& restored = storage.restored;
  uint64_t term = restored.snapshot != nullptr ? restored.snapshot->term : 0;
  for (const raft::Entry& entry : restored.entries) {
    if (entry.index <= restored.applied) term = entry.term;
  }
  if (term > 0) writer.put(Bucket::kMeta, schema::kTerm, schema::encode_number(term));
  writer.put(Bucket::kMeta, schema::kStorageVersion, "3.6.0");
  writer.end();
}

Exit migrate(env::FileSystem& files, replica::Storage& storage, const log::Logger& logger,
             std::vector<Finding>& done) {
  const std::string writer = writer_of(storage);
  CTL_RETURN_IF_ERROR(replica::check_supported(storage));
  CTL_RETURN_IF_ERROR(
      membership::check_not_newer("storage", storage.storage_version, member::kEtcdVersion));
  membership::Cluster cluster(storage.identity.node_id, storage.identity.cluster_id);
  CTL_RETURN_IF_ERROR(cluster.restore(*storage.backend->read()));
  const auto before = cluster.members();
  CTL_RETURN_IF_ERROR(replica::convert_membership(files, storage, cluster, logger));
  const auto members = cluster.members();
  CTL_RETURN_IF_ERROR(
      membership::check_not_newer("cluster", members->version, member::kEtcdVersion));
  const Result<std::string> rows = describe_rows(*storage.backend->read());
  CTL_RETURN_IF_ERROR(rows.status());
  done.push_back({Verdict::kOk, "directory",
                  "written by " + writer + ": " + *rows + ", cluster version " + members->version});
  std::string names;
  for (const auto& [id, member] : members->by_id) {
    names += (names.empty() ? "" : ", ") + (member.name.empty() ? to_hex(id) : member.name);
  }
  done.push_back({Verdict::kOk, "members",
                  names + (*members == *before ? ": unchanged"
                                               : ": taken from the v2 store into the database")});
  if (!storage.storage_version.empty()) {
    done.push_back({Verdict::kOk, "storage", "nothing to change"});
    return {};
  }
  mark_as_converted(storage);
  CTL_RETURN_IF_ERROR(storage.backend->commit());
  done.push_back({Verdict::kOk, "storage", "is that of 3.6 now",
                  "repeat this on the other members, then start gatehouse-member on all of them "
                  "with etcd's flags"});
  return {};
}

// A copy of the directory on which all can be done and nothing is lost.
class Rehearsal {
 public:
  Rehearsal(const std::string& directory, const DataPaths& paths)
      : place_(env::join_path(directory, kRehearsal)), paths_(paths) {}
  ~Rehearsal() {
    std::error_code ignored;  // members take no notice of it, and the next one removes it
    std::filesystem::remove_all(place_, ignored);
  }
  Rehearsal(const Rehearsal&) = delete;
  Rehearsal& operator=(const Rehearsal&) = delete;

  const std::string& place() const { return place_; }

  Status copy() {
    const std::string member = env::join_path(place_, "member");
    try {
      std::filesystem::remove_all(place_);
      std::filesystem::create_directories(member);
      for (const auto& [from, name] :
           {std::pair(paths_.snap, "snap"), std::pair(paths_.wal, "wal")}) {
        std::filesystem::copy(from, env::join_path(member, name));
      }
    } catch (const std::filesystem::filesystem_error& error) {
      return unavailable("cannot copy the directory for the dry run: " + std::string(error.what()));
    }
    return {};
  }

 private:
  const std::string place_;
  const DataPaths& paths_;
};

Exit migrate_in_place(env::FileSystem& files, const replica::StorageOptions& options,
                      std::vector<Finding>& done) {
  const Result<log::Logger> logger = log::create({.level = log::Level::kWarn});
  CTL_RETURN_IF_ERROR(logger.status());
  CTL_RETURN_IF_FAILED(
      keep_v2_keys(files, data_paths(options.data_directory, options.wal_directory), done));
  Result<replica::Storage> storage = replica::open_storage(files, options, *logger);
  CTL_RETURN_IF_ERROR(storage.status());
  return migrate(files, *storage, *logger, done);
}

}  // namespace

Exit run_migrate_directory(Invocation& in) {
  CTL_RETURN_IF_FAILED(in.prepare_output());
  env::DiskFileSystem files;
  DataPaths paths;
  CTL_RETURN_IF_FAILED(find_data(in, files, paths));
  replica::StorageOptions options;
  options.data_directory = in.words[0];
  options.wal_directory = in.flags.text("wal-dir");
  options.backend.lock_timeout = lock_timeout(in);
  options.wal.prepare_ahead = false;
  auto lock = files.open(paths.database, env::OpenMode::kRead);
  if (lock.ok()) CTL_RETURN_IF_ERROR(wait_for_lock(**lock, in.flags.duration("timeout")));
  const Waiting waiting("reading " + in.words[0]);
  std::vector<Finding> done;
  if (!in.flags.boolean("dry-run")) {
    if (lock.ok()) lock->reset();  // the backend takes it again
    CTL_RETURN_IF_FAILED(migrate_in_place(files, options, done));
    return emit_findings(in.out, done);
  }
  Rehearsal rehearsal(in.words[0], paths);
  CTL_RETURN_IF_ERROR(rehearsal.copy());
  options.data_directory = rehearsal.place();
  options.wal_directory.clear();
  CTL_RETURN_IF_FAILED(migrate_in_place(files, options, done));
  done.push_back({Verdict::kNote, "dry run", "only a temporary copy was changed"});
  return emit_findings(in.out, done);
}

}  // namespace gatehouse::ctl
