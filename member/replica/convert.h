// Directories of etcd before 3.6: there the truth about membership is the v2 store, of which a
// .snap file has a dump and the log all changes since. The rows of the database, from which later
// releases read it, may be those of another cluster ("etcdctl snapshot restore" of 3.4 leaves them
// alone).
#pragma once

#include <string>

#include "common/base/status.h"
#include "common/env/file_system.h"
#include "common/log/log.h"
#include "member/membership/cluster.h"
#include "member/replica/storage.h"

namespace gatehouse::replica {

// Whether the v2 store has users' keys, which a member would neither serve nor keep. False once
// open_storage() has opened the directory, or the cluster has reached version 3.6. Also false if
// the log cannot be read, which open_storage() reports. Changes nothing. Blocks.
bool has_unconverted_v2_keys(env::FileSystem& files, const std::string& member_directory,
                             const std::string& wal_directory);

// Makes the rows say what the snapshot and the log say as of the database's index: after
// `cluster` was restored from the rows, before anything else is made of `storage`. Nothing is done
// at a first start, nor to a database that names its version, as those of 3.6 and later do, unless
// it has just been restored with other members. Doing it again changes nothing. Errors: those of
// the file system; kDataLoss for a dump that cannot be read.
Status convert_membership(env::FileSystem& files, Storage& storage, membership::Cluster& cluster,
                          const log::Logger& logger);

}  // namespace gatehouse::replica
