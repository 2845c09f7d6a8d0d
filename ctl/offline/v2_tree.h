// The v2 keys of a data directory of etcd 3.4 or 3.5. They are in its snapshots and its log, which
// a member purges, so `migrate directory` saves them for `import-v2` in member/v2-keys.snap. That
// file has the format of a .snap file.
#pragma once

#include <string>

#include "common/base/status.h"
#include "common/env/file_system.h"
#include "ctl/offline/data_directory.h"
#include "member/replica/v2_tree.h"

namespace gatehouse::ctl {

std::string saved_v2_keys_path(const DataPaths& paths);

// Atomic and durable.
Status save_v2_keys(env::FileSystem& files, const DataPaths& paths, const replica::V2Tree& tree);

// The keys in the snapshots and the log or, if those have none left, the saved ones. Changes
// nothing, and a member may be running on the directory.
Status load_v2_keys(env::FileSystem& files, const DataPaths& paths, replica::V2Tree& tree);

}  // namespace gatehouse::ctl
