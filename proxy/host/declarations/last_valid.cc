#include "proxy/host/declarations/last_valid.h"

#include <climits>

#include "common/config/config.h"
#include "common/env/disk_file_system.h"

namespace gatehouse::agent {
namespace {

std::string header_of(const std::string& path, bool only_root_writes) {
  return (only_root_writes ? "root " : "other ") + path + '\n';
}

}  // namespace

std::string LastValid::copy_of(const std::string& path) const {
  return env::join_path(directory_, path.substr(path.rfind('/') + 1));
}

Status LastValid::save(const std::string& path, const env::WholeFile& contents) const {
  if (directory_.empty()) return Status();
  const std::optional<env::WholeFile> saved = find(path);
  if (saved && saved->bytes == contents.bytes &&
      saved->only_root_writes == contents.only_root_writes) {
    return Status();
  }
  env::DiskFileSystem files;
  const std::string temporary = env::hidden_beside(copy_of(path), ".new");
  Status status = env::create_directories_durably(files, directory_);
  if (status.ok()) {
    status = env::write_new_file(temporary,
                                 header_of(path, contents.only_root_writes) + contents.bytes, 0600);
  }
  if (status.ok()) status = env::rename_durably(temporary, copy_of(path));
  if (!status.ok()) remove(path);  // an older copy would bring back what has been changed since
  return status;
}

std::optional<env::WholeFile> LastValid::find(const std::string& path) const {
  if (directory_.empty()) return std::nullopt;
  const Result<env::WholeFile> copy =
      env::read_whole_file(copy_of(path), config::kMaxConfigFileBytes + PATH_MAX);
  for (const bool only_root_writes : {true, false}) {
    const std::string header = header_of(path, only_root_writes);
    if (copy.ok() && copy->bytes.starts_with(header)) {
      return env::WholeFile{copy->bytes.substr(header.size()), only_root_writes};
    }
  }
  return std::nullopt;
}

std::vector<std::string> LastValid::names() const {
  std::vector<std::string> names;
  const Result<std::vector<env::DirectoryEntry>> entries = env::DiskFileSystem().list(directory_);
  if (directory_.empty() || !entries.ok()) return names;
  for (const env::DirectoryEntry& entry : *entries) {
    if (!entry.name.starts_with('.')) names.push_back(entry.name);
  }
  return names;
}

void LastValid::remove(const std::string& name) const {
  if (directory_.empty()) return;
  // A copy that stays is removed at the next start.
  static_cast<void>(env::remove_durably(copy_of(name)));
}

}  // namespace gatehouse::agent
