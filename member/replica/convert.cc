#include "member/replica/convert.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "member/apply/request.h"
#include "member/membership/release.h"
#include "member/membership/v2.h"
#include "member/replica/inherited_log.h"
#include "member/replica/v2_tree.h"
#include "member/snap/snap.h"
#include "proto/membership.pb.h"

namespace gatehouse::replica {

namespace {

template <typename Message>
bool parse(std::string_view bytes, Message& message) {
  return message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
}

// The membership at the snapshot from which the log goes on; nothing when its file is not there.
Result<std::optional<membership::Members>> at_snapshot(env::FileSystem& files,
                                                       const Storage& storage,
                                                       const log::Logger& logger) {
  const auto& start = storage.restored.snapshot;
  if (start == nullptr) return std::optional(membership::Members());
  const wal::SnapshotRecord record{start->index, start->term, std::nullopt};
  const Result<snap::Loaded> loaded =
      snap::load_newest_matching(files, storage.snap_directory, {&record, 1});
  if (!loaded.ok()) return loaded.status();
  for (const std::string& warning : loaded->warnings) {
    LOG_WARN(logger, "a snapshot file cannot be read", {"error", warning});
  }
  if (!loaded->snapshot) return std::optional<membership::Members>();
  Result<membership::Members> members =
      membership::parse_v2_snapshot(loaded->snapshot->data.view());
  if (!members.ok()) {
    return Status(StatusCode::kDataLoss,
                  env::join_path(storage.snap_directory,
                                 snap::file_name(start->term, start->index)) +
                      ": " + members.status().message());
  }
  return std::optional(std::move(*members));
}

// One entry as the apply loop would take it, as far as it is about members.
void roll_forward(const raft::Entry& entry, backend::Writer& writer,
                  membership::Cluster& cluster) {
  const std::string_view data = entry.data.view();
  if (entry.type == raft::EntryType::kConfChange) {
    raftpb::ConfChange change;
    if (!parse(data, change) || !cluster.validate(change).ok()) return;
    static_cast<void>(cluster.apply(writer, change));
    return;
  }
  if (entry.type != raft::EntryType::kNormal || data.empty()) return;
  if (const std::optional<apply::Request> request = apply::parse_request(data)) {
    if (request->kind == apply::Kind::kClusterMemberAttrSet) {
      membershippb::ClusterMemberAttrSetRequest message;
      if (!parse(request->body, message)) return;
      const auto& attributes = message.member_attributes();
      cluster.set_attributes(writer, message.member_id(), attributes.name(),
                             {attributes.client_urls().begin(), attributes.client_urls().end()});
    } else if (request->kind == apply::Kind::kClusterVersionSet) {
      membershippb::ClusterVersionSetRequest message;
      if (parse(request->body, message)) {
        static_cast<void>(cluster.set_version(writer, message.ver()));
      }
    }
    return;
  }
  std::optional<membership::V2Put> put = membership::parse_v2_request(data);
  if (!put) return;
  if (put->kind == membership::V2Put::Kind::kPublish) {
    cluster.set_attributes(writer, put->member.id, std::move(put->member.name),
                           std::move(put->member.client_urls));
  } else if (put->kind == membership::V2Put::Kind::kVersion) {
    static_cast<void>(cluster.set_version(writer, put->version));
  }
}

// Whether a restore has left the rows of the saved cluster in place, as etcdctl 3.4 does.
bool has_rows_from_before_restore(const Storage& storage, const membership::Members& rows) {
  const auto& start = storage.restored.snapshot;
  // Only a restore writes a snapshot in term 1.
  if (start == nullptr || start->term != 1 || storage.restored.applied > start->index) return false;
  const auto& voters = start->conf_state.voters();
  return std::ssize(rows.by_id) != voters.size() ||
         std::ranges::any_of(voters, [&rows](uint64_t id) { return rows.find(id) == nullptr; });
}

// The storage version is no evidence, because `etcdutl migrate` raises it on a stopped member.
bool has_run_as_3_6(env::FileSystem& files, const std::string& database) {
  membership::Cluster cluster(0, 0);
  const Status read = backend::Backend::inspect(
      files, database, [&cluster](const backend::Reader& rows) { return cluster.restore(rows); });
  const auto version = membership::parse_release(cluster.members()->version);
  return read.ok() && version && *version >= membership::Release{3, 6, 0};
}

}  // namespace

bool has_unconverted_v2_keys(env::FileSystem& files, const std::string& member_directory,
                             const std::string& wal_directory) {
  const auto opened_before = recorded_inherited_index(files, member_directory);
  if (opened_before.ok() && opened_before->has_value()) return false;
  const std::string snap_directory = env::join_path(member_directory, "snap");
  V2Tree tree;
  return read_v2_tree(files, snap_directory, wal_directory, tree).ok() &&
         !tree.keys().children.empty() &&
         !has_run_as_3_6(files, env::join_path(snap_directory, "db"));
}

Status convert_membership(env::FileSystem& files, Storage& storage, membership::Cluster& cluster,
                          const log::Logger& logger) {
  if (storage.first_start) return Status();
  if (!storage.storage_version.empty() &&
      !has_rows_from_before_restore(storage, *cluster.members()))
    return Status();
  Result<std::optional<membership::Members>> base = at_snapshot(files, storage, logger);
  if (!base.ok()) return base.status();
  if (!*base) {
    LOG_WARN(logger, "snapshot file is missing; using the membership in the database");
    return Status();
  }
  const std::shared_ptr<const membership::Members> rows = cluster.members();
  membership::Members& members = **base;
  // The dump of a restore has no version, and no dump has the downgrade. An etcd that leads goes by
  // its rows and would not announce either again.
  if (members.version.empty()) members.version = rows->version;
  members.downgrade = rows->downgrade;
  // The dump of a restore by etcd's tools has no names either. Without them, the members would not
  // count as unstarted initial members, and would accept a directory from before the restore.
  for (auto& [id, member] : members.by_id) {
    const membership::Member* row = rows->find(id);
    if (member.name.empty() && row != nullptr) member.name = row->name;
  }
  backend::Writer& writer = storage.backend->writer();
  cluster.replace(writer, std::move(members));
  for (const raft::Entry& entry : storage.restored.entries) {
    if (entry.index > storage.restored.applied) break;
    roll_forward(entry, writer, cluster);
  }
  writer.end();
  if (*cluster.members() != *rows) {
    LOG_INFO(logger, "recovered the membership from an older release's snapshot and WAL",
             {"members", cluster.members()->by_id.size()},
             {"cluster-version", cluster.members()->version});
  }
  return Status();
}

}  // namespace gatehouse::replica
