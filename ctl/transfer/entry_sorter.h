// EntrySorter: sorts the entries of a file by key and line in bounded memory. Whatever exceeds one
// run is kept in a private file without a name, and merged when it is read.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/env/file_system.h"
#include "ctl/transfer/key_file.h"

namespace gatehouse::ctl {

class EntrySorter {
 public:
  // An empty `directory` means TMPDIR, or /var/tmp.
  explicit EntrySorter(std::string directory, size_t run_bytes = size_t{32} << 20)
      : directory_(std::move(directory)), run_bytes_(run_bytes) {}

  Status add(FileEntry entry);
  // Passes all entries in order, and stops at the first error. It can be called repeatedly.
  Status for_each(const TakeEntry& take);

 private:
  Status create_file();
  Status write_run();

  std::string directory_;
  const size_t run_bytes_;
  std::vector<FileEntry> pending_;
  size_t pending_bytes_ = 0;
  std::unique_ptr<env::File> file_;
  std::vector<uint64_t> run_bounds_{0};  // offsets in file_
};

}  // namespace gatehouse::ctl
