#include "member/replica/inherited_log.h"

#include <charconv>
#include <string_view>

namespace gatehouse::replica {

Result<uint64_t> last_inherited_index(env::FileSystem& files, const std::string& member_directory,
                                      uint64_t last_index) {
  constexpr std::string_view kPrefix = ".inherited-";
  const auto entries = files.list(member_directory);
  GATEHOUSE_RETURN_IF_ERROR(entries.status());
  for (const env::DirectoryEntry& entry : *entries) {
    if (!entry.name.starts_with(kPrefix)) continue;
    uint64_t index = 0;
    const char* const name = entry.name.data();
    if (std::from_chars(name + kPrefix.size(), name + entry.name.size(), index).ec == std::errc())
      return index;
  }
  const std::string path = env::join_path(member_directory, kPrefix) + std::to_string(last_index);
  GATEHOUSE_RETURN_IF_ERROR(files.open(path, env::OpenMode::kCreate).status());
  GATEHOUSE_RETURN_IF_ERROR(files.sync_directory(member_directory));
  return last_index;
}

}  // namespace gatehouse::replica
