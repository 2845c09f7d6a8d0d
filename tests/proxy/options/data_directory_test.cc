#include "proxy/options/data_directory.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>

namespace gatehouse::proxy {
namespace {

namespace fs = std::filesystem;

TEST(DefaultDataDirectory, DiffersForProxiesThatCanRunTogether) {
  const auto name = [](const std::vector<std::string>& texts) {
    std::vector<net::Address> addresses;
    addresses.reserve(texts.size());
    for (const std::string& text : texts) addresses.push_back(*net::parse_address(text));
    return fs::path(default_data_directory(addresses)).filename().string();
  };
  EXPECT_EQ(name({"127.0.0.1:1"}), "1");
  EXPECT_EQ(name({"unix:///run/a", "0.0.0.0:1"}), "1");
  EXPECT_EQ(name({"127.0.0.2:1"}), "127.0.0.2:1");
  EXPECT_NE(name({"unix:///run/a"}), name({"unix:///run/b"}));
}

class FormerDataDirectory : public ::testing::Test {
 protected:
  FormerDataDirectory() {
    std::string name = ::testing::TempDir() + "gatehouse-data-XXXXXX";
    EXPECT_NE(mkdtemp(name.data()), nullptr);
    root_ = name;
    fs::create_directory(root_ / "default.proxy");
    std::ofstream(root_ / "default.proxy/drained") << "reason";
  }
  ~FormerDataDirectory() override { fs::remove_all(root_); }

  Status adopt(const fs::path& to) const {
    return adopt_former_data_directory(root_ / "default.proxy", root_ / to);
  }
  bool has_drain(const fs::path& directory) const {
    return fs::exists(root_ / directory / "drained");
  }

  fs::path root_;
};

TEST_F(FormerDataDirectory, IsMovedOnceAndStaysReachable) {
  for (int start = 0; start < 2; ++start) {
    ASSERT_TRUE(adopt("state/1").ok());
    EXPECT_TRUE(has_drain("state/1"));
    EXPECT_FALSE(fs::is_symlink(root_ / "state/1"));
    EXPECT_TRUE(has_drain("default.proxy"));
  }
}

TEST_F(FormerDataDirectory, IsCopiedForASecondProxy) {
  ASSERT_TRUE(adopt("state/1").ok());
  ASSERT_TRUE(adopt("state/2").ok());
  fs::remove(root_ / "state/1/drained");
  EXPECT_TRUE(has_drain("state/2"));
}

TEST_F(FormerDataDirectory, IsLeftAloneIfTheNewOneExistsToo) {
  fs::create_directories(root_ / "state/1");
  EXPECT_THAT(adopt("state/1").message(), ::testing::HasSubstr("choose one with --data-dir"));
  EXPECT_TRUE(has_drain("default.proxy"));
  EXPECT_FALSE(has_drain("state/1"));
}

TEST_F(FormerDataDirectory, IsLeftAloneIfItCannotBeMoved) {
  std::ofstream(root_ / "state") << "a file";
  EXPECT_THAT(adopt("state/1").message(), ::testing::HasSubstr("set --data-dir"));
  EXPECT_TRUE(has_drain("default.proxy"));
}

}  // namespace
}  // namespace gatehouse::proxy
