// Detects a --wal-dir that does not belong to the data directory. Applying it to that database
// would produce a state that never existed.
#pragma once

#include "ctl/offline/data_directory.h"
#include "member/wal/salvage.h"

namespace gatehouse::ctl {

// `rows` are those of paths.database, or what is intact of them. Succeeds if there is too little
// evidence. Changes nothing.
Status check_own_log(env::FileSystem& files, const DataPaths& paths, const backend::Reader& rows,
                     const wal::Remains& log);

}  // namespace gatehouse::ctl
