#include "member/replica/inherited_log.h"

#include <charconv>
#include <string_view>

namespace gatehouse::replica {
namespace {

constexpr std::string_view kInheritedPrefix = ".inherited-";

}  // namespace

Result<std::optional<uint64_t>> recorded_inherited_index(env::FileSystem& files,
                                                         const std::string& member_directory) {
  const auto entries = files.list(member_directory);
  GATEHOUSE_RETURN_IF_ERROR(entries.status());
  for (const env::DirectoryEntry& entry : *entries) {
    if (!entry.name.starts_with(kInheritedPrefix)) continue;
    uint64_t index = 0;
    const char* const name = entry.name.data();
    const auto parsed =
        std::from_chars(name + kInheritedPrefix.size(), name + entry.name.size(), index);
    if (parsed.ec == std::errc()) return std::optional(index);
  }
  return std::optional<uint64_t>();
}

Result<uint64_t> last_inherited_index(env::FileSystem& files, const std::string& member_directory,
                                      uint64_t last_index) {
  const auto recorded = recorded_inherited_index(files, member_directory);
  GATEHOUSE_RETURN_IF_ERROR(recorded.status());
  if (recorded->has_value()) return **recorded;
  const std::string path =
      env::join_path(member_directory, kInheritedPrefix) + std::to_string(last_index);
  GATEHOUSE_RETURN_IF_ERROR(files.open(path, env::OpenMode::kCreate).status());
  GATEHOUSE_RETURN_IF_ERROR(files.sync_directory(member_directory));
  return last_index;
}

}  // namespace gatehouse::replica
