#include <gtest/gtest.h>
#include <unistd.h>

#include <fstream>
#include <string>

#include "common/env/disk_file_system.h"
#include "tests/member/backend/backend_for_test.h"

namespace gatehouse::backend {
namespace {

// Of all of this process's mappings of the file.
size_t resident_kib(const std::string& name) {
  std::ifstream maps("/proc/self/smaps");
  size_t total = 0;
  bool matches = false;
  for (std::string line; std::getline(maps, line);) {
    matches |= line.ends_with(name);
    if (!matches || !line.starts_with("Rss:")) continue;
    total += std::stoul(line.substr(4));
    matches = false;
  }
  return total;
}

TEST(BackendScrub, DoesNotMakeTheFileResident) {
  constexpr size_t kValueKib = size_t{16} * 1024;
  env::DiskFileSystem files;
  const std::string name = "gatehouse-scrub-" + std::to_string(getpid());
  const auto backend = open_backend(files, manual_options(), testing::TempDir() + name);
  ASSERT_NE(backend, nullptr);
  backend->writer().put(Bucket::kKey, "k", std::string(kValueKib * 1024, 'v'));
  backend->writer().end();
  EXPECT_TRUE(backend->commit().ok());

  EXPECT_TRUE(backend->verify().ok());
  EXPECT_LT(resident_kib(name), kValueKib / 2);
  EXPECT_EQ(pairs_of(*backend->read(), Bucket::kKey).size(), 1U);
  EXPECT_GT(resident_kib(name), kValueKib / 2) << "a reader's pages stay mapped";
  EXPECT_TRUE(files.remove_file(testing::TempDir() + name).ok());
}

}  // namespace
}  // namespace gatehouse::backend
