// LastValid: a copy of each file of --services-dir as it last was without an error, so that a
// mistake in it removes no service when the proxy restarts. A copy is used only while its file
// exists and is invalid or unreadable. It is a header line followed by the file's bytes:
//
//   root /etc/gatehouse/services.d/web.yaml       "other" if not only root could write the file
//
// Blocking. Thread: any one.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/status.h"
#include "common/env/whole_file.h"

namespace gatehouse::agent {

class LastValid {
 public:
  // With an empty `directory`, nothing is saved.
  explicit LastValid(std::string directory) : directory_(std::move(directory)) {}

  Status save(const std::string& path, const env::WholeFile& contents) const;
  std::optional<env::WholeFile> find(const std::string& path) const;
  // The file names, without a directory, that have a copy.
  std::vector<std::string> names() const;
  void remove(const std::string& name) const;

 private:
  std::string copy_of(const std::string& path) const;

  const std::string directory_;
};

}  // namespace gatehouse::agent
