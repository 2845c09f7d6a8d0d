// Atomic and durable replacement of a file: after a crash, it has either its old or its new
// contents. On a real disk it also keeps its owner (DiskFileSystem::rename). Blocking.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "common/env/file_system.h"

namespace gatehouse::env {

// Writes PATH.tmp, syncs it, renames it to `path` and syncs the directory. A failure may leave the
// temporary file, which the next call overwrites.
Status replace_file(FileSystem& files, const std::string& path, std::string_view bytes);
// The same, with the contents that `fill` writes to the empty file `temporary`.
Status replace_file(FileSystem& files, const std::string& path, const std::string& temporary,
                    const std::function<Status(File&)>& fill);

// The last two steps, for a file or directory that the caller has written and synced.
Status rename_durably(FileSystem& files, const std::string& from, const std::string& to);

// "." for a path without a directory. Trailing slashes are ignored.
std::string parent_directory(std::string_view path);

}  // namespace gatehouse::env
