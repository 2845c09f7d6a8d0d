#include "common/env/replace_file.h"

namespace gatehouse::env {

Status replace_file(FileSystem& files, const std::string& path, std::string_view bytes) {
  return replace_file(files, path, path + ".tmp",
                      [bytes](File& file) { return file.write_at(0, bytes); });
}

Status replace_file(FileSystem& files, const std::string& path, const std::string& temporary,
                    const std::function<Status(File&)>& fill) {
  Result<std::unique_ptr<File>> file = files.open(temporary, OpenMode::kCreate);
  GATEHOUSE_RETURN_IF_ERROR(file.status());
  GATEHOUSE_RETURN_IF_ERROR((*file)->truncate(0));
  GATEHOUSE_RETURN_IF_ERROR(fill(**file));
  GATEHOUSE_RETURN_IF_ERROR((*file)->sync_data());
  file->reset();  // some network file systems cannot rename an open file
  return rename_durably(files, temporary, path);
}

Status rename_durably(FileSystem& files, const std::string& from, const std::string& to) {
  GATEHOUSE_RETURN_IF_ERROR(files.rename(from, to));
  return files.sync_directory(parent_directory(to));
}

std::string parent_directory(std::string_view path) {
  while (path.size() > 1 && path.ends_with('/')) path.remove_suffix(1);
  const size_t slash = path.rfind('/');
  if (slash == std::string_view::npos) return ".";
  return std::string(path.substr(0, slash == 0 ? 1 : slash));
}

}  // namespace gatehouse::env
