// Small files that are read and written at once, where it matters who owns them and which mode they
// get. Blocking. Errors are those of file_system.h.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/result.h"

namespace gatehouse::env {

struct WholeFile {
  std::string bytes;
  // Root owns the very file that the bytes came from, and nobody else may write to it.
  bool only_root_writes = false;
};

// InvalidArgument for a file of more than `max_bytes`.
Result<WholeFile> read_whole_file(const std::string& path, size_t max_bytes);

// Makes a synced file with exactly this mode, whatever the umask. What had the name is removed
// first, so a link is not followed. A failure leaves no file.
Status write_new_file(const std::string& path, std::string_view bytes, uint32_t mode);

// Atomic, and durable on return. Both are in one directory.
Status rename_durably(const std::string& from, const std::string& to);
// Durable on return. OK when the file is not there.
Status remove_durably(const std::string& path);

// "/etc/.hosts.new" for "/etc/hosts" and ".new": a name that no "include *" takes.
std::string hidden_beside(const std::string& path, std::string_view suffix);

}  // namespace gatehouse::env
