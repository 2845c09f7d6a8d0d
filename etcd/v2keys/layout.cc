#include "etcd/v2keys/layout.h"

#include <algorithm>

namespace gatehouse::v2keys {

namespace {

std::string joined(std::string_view prefix, std::string_view path, char last) {
  std::string key(prefix);
  if (path != "/") key += path;
  key += last;
  return key;
}

}  // namespace

std::string Layout::file(std::string_view path) const { return prefix_ + std::string(path); }

std::string Layout::directory(std::string_view path) const { return joined(prefix_, path, '/'); }

std::string Layout::behind(std::string_view path) const { return joined(prefix_, path, '0'); }

std::optional<Layout::Place> Layout::place(std::string_view key) const {
  if (!key.starts_with(prefix_)) return std::nullopt;
  std::string_view path = key.substr(prefix_.size());
  if (path == "/") return Place{"/", true};
  if (path.empty() || path.front() != '/') return std::nullopt;
  Place place;
  place.directory = path.ends_with('/');
  if (place.directory) path.remove_suffix(1);
  place.path = path;
  for (std::string_view rest = path; !rest.empty();) {
    rest.remove_prefix(1);
    const size_t length = std::min(rest.find('/'), rest.size());
    if (!is_name(rest.substr(0, length))) return std::nullopt;
    rest.remove_prefix(length);
  }
  return place;
}

std::string_view parent_of(std::string_view path) {
  const size_t slash = path.rfind('/');
  return slash == 0 ? "/" : path.substr(0, slash);
}

std::vector<std::string> ancestors_of(std::string_view path) {
  std::vector<std::string> all;
  for (size_t slash = path.find('/', 1); slash != std::string_view::npos;
       slash = path.find('/', slash + 1)) {
    all.emplace_back(path.substr(0, slash));
  }
  return all;
}

std::string child_of(std::string_view directory, std::string_view name) {
  return joined(directory == "/" ? "" : directory, "/", '/') + std::string(name);
}

bool is_name(std::string_view name) { return !name.empty() && name != "." && name != ".."; }

}  // namespace gatehouse::v2keys
