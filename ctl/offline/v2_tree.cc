#include "ctl/offline/v2_tree.h"

#include "common/env/replace_file.h"
#include "member/snap/snap.h"

namespace gatehouse::ctl {

std::string saved_v2_keys_path(const DataPaths& paths) {
  return env::join_path(paths.member, "v2-keys.snap");
}

Status save_v2_keys(env::FileSystem& files, const DataPaths& paths, const replica::V2Tree& tree) {
  raft::Snapshot snapshot;
  snapshot.index = 1;  // the format needs one
  snapshot.data = raft::Payload(tree.dump_keys());
  return env::replace_file(files, saved_v2_keys_path(paths), snap::encode(snapshot));
}

Status load_v2_keys(env::FileSystem& files, const DataPaths& paths, replica::V2Tree& tree) {
  // The log comes first, because etcd may have run again since the keys were saved.
  Status from_log = replica::read_v2_tree(files, paths.snap, paths.wal, tree);
  if (from_log.ok() && !tree.keys().children.empty()) return from_log;
  const Result<raft::Snapshot> saved = snap::load(files, saved_v2_keys_path(paths));
  if (saved.status().code() == StatusCode::kNotFound) return from_log;
  GATEHOUSE_RETURN_IF_ERROR(saved.status());
  return tree.load(saved->data.view());
}

}  // namespace gatehouse::ctl
