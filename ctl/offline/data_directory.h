// The files of a member that does not run, as the tool's commands find them.
#pragma once

#include <string>

#include "common/base/result.h"
#include "common/env/file_system.h"
#include "ctl/cli/exit.h"
#include "member/backend/backend.h"

namespace gatehouse::ctl {

class Invocation;

struct DataPaths {
  std::string member;
  std::string snap;
  std::string wal;
  std::string database;
};

// `log` is --wal-dir, or empty.
DataPaths data_paths(const std::string& directory, const std::string& log);
// Of the directory that is the command's first argument, with its --wal-dir.
DataPaths data_paths(const Invocation& in);
// The same for a command with no other argument. Fails where no log is.
Exit find_data(const Invocation& in, env::FileSystem& files, DataPaths& paths);

// "revision 12, 5 keys". Reads all rows; DataLoss names one that is broken.
Result<std::string> describe_rows(const backend::Reader& rows);

// A number of the bucket "meta"; 0 when it is not there.
uint64_t meta_number(const backend::Reader& rows, std::string_view key);

}  // namespace gatehouse::ctl
