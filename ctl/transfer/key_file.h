// The files of `export` and `import`, as docs/reference/backup.md specifies them.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "ctl/transfer/text_input.h"

namespace gatehouse::ctl {

// The lines of an export, each with its line break.
std::string export_header(std::string_view prefix, int64_t revision);
std::string export_entry(std::string_view key, std::string_view value, int64_t lease);
std::string export_trailer(uint64_t keys);

struct FileEntry {
  std::string key;
  std::string value;
  int64_t lease = 0;
  uint64_t line = 0;
};

struct KeyFile {
  std::optional<std::string> prefix;  // only an export records it
  // Why the file may lack keys of its prefix. Empty if it is complete, provided that no key
  // repeats.
  std::string incomplete;
  std::vector<std::string> warnings;
};

using TakeEntry = std::function<Status(FileEntry)>;

// Reads an export, or the output of `consul kv export` or `etcdctl get -w json`, and holds one
// entry in memory at a time. Errors start with "line N: ". After one, discard the entries.
Result<KeyFile> read_key_file(TextInput& input, const TakeEntry& take);

}  // namespace gatehouse::ctl
