#include "proxy/templates/rendered_file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "common/env/whole_file.h"
#include "common/log/capture.h"
#include "common/sim/executor.h"
#include "tests/proxy/local_services/fake_commands.h"

namespace gatehouse::templates {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class RenderedFileTest : public ::testing::Test {
 protected:
  RenderedFileTest() {
    EXPECT_NE(mkdtemp(directory_.data()), nullptr);
    std::ofstream(directory_ + "/in") << "a={{key.a}}";
    restart();
  }
  ~RenderedFileTest() override { std::filesystem::remove_all(directory_); }

  void restart(std::optional<uint32_t> mode = 0664, bool strict = false) {
    commands_.started.clear();
    file_.emplace(RenderedFile::Context{sim_, commands_, metrics_, log_.logger()},
                  TemplateDeclaration{.source = directory_ + "/in",
                                      .destination = directory_ + "/out",
                                      .mode = mode,
                                      .check = {"check", "{}"},
                                      .reload = {"reload"},
                                      .strict = strict});
  }
  void set(const std::string& value, uint64_t then_ms = 2000) {
    file_->set_input({.keys = {{"a", value}}});
    sim_.advance(then_ms);
  }
  std::string text() const {
    const Result<env::WholeFile> file = env::read_whole_file(directory_ + "/out", 100);
    return file.ok() ? file->bytes : "no file";
  }
  auto files() const { return std::distance(std::filesystem::directory_iterator(directory_), {}); }
  bool current() {
    return registry_.serialize().find("current{file=\"" + directory_ + "/out\"} 1") !=
           std::string::npos;
  }

  std::string directory_ = ::testing::TempDir() + "gatehouse-templates-XXXXXX";
  env::SimExecutor sim_;
  local_services::testing::FakeCommands commands_{sim_};
  metrics::Registry registry_;
  const Metrics metrics_{registry_};
  log::Capture log_;
  std::optional<RenderedFile> file_;
};

TEST_F(RenderedFileTest, IsCheckedReplacedAndReloaded) {
  sim_.advance(60'000);
  EXPECT_EQ(text(), "no file") << "without input";
  set("1", 1);
  EXPECT_EQ(text(), "no file") << "while it is checked";
  sim_.advance(100);
  EXPECT_EQ(text(), "a=1");
  EXPECT_THAT(commands_.started, ElementsAre("check " + directory_ + "/.out.new", "reload"));
  EXPECT_EQ(file_state(directory_ + "/out").mode & 0777, 0664u);
  EXPECT_EQ(files(), 2);
  EXPECT_TRUE(current());
}

TEST_F(RenderedFileTest, TheSameTextRunsNothing) {
  set("1");
  restart();
  set("1");
  EXPECT_THAT(commands_.started, IsEmpty());
  EXPECT_TRUE(current());
}

TEST_F(RenderedFileTest, IsReloadedNoMoreOftenThanAsked) {
  for (int i = 1; i <= 1000; ++i) set(std::to_string(i), 5);
  EXPECT_EQ(std::count(commands_.started.begin(), commands_.started.end(), "reload"), 5);
  sim_.advance(1100);
  EXPECT_EQ(text(), "a=1000");
}

TEST_F(RenderedFileTest, StaysWhileTheCheckFails) {
  set("1");
  commands_.outcomes["check"] = unavailable("bad directive");
  set("2", 62'000);
  EXPECT_EQ(text(), "a=1");
  EXPECT_EQ(files(), 2);
  EXPECT_EQ(log_.count("check: bad directive"), 1u);
  EXPECT_FALSE(current());
  commands_.outcomes.clear();
  sim_.advance(RenderedFile::kRetryMs);
  EXPECT_EQ(text(), "a=2");
  EXPECT_TRUE(current());
}

TEST_F(RenderedFileTest, StaysWhileTheSourceIsEmpty) {
  set("1");
  for (const char* source : {"", " \r\n", "\xEF\xBB\xBF\n"}) {
    std::ofstream(directory_ + "/in") << source;
    set("2", 10'000);
    EXPECT_EQ(text(), "a=1");
    EXPECT_FALSE(current());
  }
  EXPECT_EQ(log_.count("/in is empty"), 1u);
  std::ofstream(directory_ + "/in") << "{{! empty }}\n";
  sim_.advance(10'000);
  EXPECT_EQ(text(), "");
  EXPECT_TRUE(current());
}

TEST_F(RenderedFileTest, WarnsOnceOfNestedInstances) {
  std::ofstream(directory_ + "/in") << "{{#services.db}}{{host}}{{/services.db}}";
  Input input;
  for (const char* path : {"eu/a", "eu/b"}) {
    input.services["db"][path] = R"({"host":"h"})";
    file_->set_input(input);
    sim_.advance(10'000);
    EXPECT_EQ(log_.count("one level below db are omitted"), 1u);
  }
}

TEST_F(RenderedFileTest, AReloadStaysDueOverARestart) {
  commands_.outcomes["reload"] = unavailable("not running");
  set("1");
  EXPECT_FALSE(current());
  commands_.outcomes.clear();
  restart();
  set("1", 60'000);
  EXPECT_THAT(commands_.started, ElementsAre("reload"));
  EXPECT_EQ(files(), 2);
}

TEST_F(RenderedFileTest, FollowsItsTemplate) {
  set("1");
  std::ofstream(directory_ + "/in") << "{{#broken}} one";
  sim_.advance(3000);
  EXPECT_EQ(text(), "a=1");
  EXPECT_EQ(log_.count("/in: line 1: Unclosed section"), 1u);
  std::ofstream(directory_ + "/in") << "\xEF\xBB\xBFnow it is {{key.a}}";
  sim_.advance(3000);
  EXPECT_EQ(text(), "now it is 1");
}

TEST_F(RenderedFileTest, KeepsTheLinkModeAndOwnerOfAnExistingFile) {
  const std::string real = directory_ + "/real";
  std::ofstream(real) << "old";
  const uid_t owner = geteuid() == 0 ? 33 : geteuid();
  ASSERT_EQ(chown(real.c_str(), owner, getegid()), 0);
  ASSERT_EQ(chmod(real.c_str(), 0600), 0);
  std::filesystem::create_symlink("real", directory_ + "/out");
  restart(std::nullopt);
  set("1");
  EXPECT_EQ(text(), "a=1");
  EXPECT_TRUE(std::filesystem::is_symlink(directory_ + "/out"));
  EXPECT_EQ(file_state(real).mode & 0777, 0600U);
  EXPECT_EQ(file_state(real).owner, owner);

  std::filesystem::remove(real);
  sim_.advance(3000);
  EXPECT_EQ(text(), "a=1") << "a deleted file is rendered again";
  EXPECT_EQ(file_state(real).mode & 0777, 0600U);
  EXPECT_EQ(file_state(real).owner, owner);
}

TEST_F(RenderedFileTest, AMissingKeyWarnsOrFailsIfStrict) {
  for (const bool strict : {true, false}) {
    restart(0664, strict);
    file_->set_input({});
    sim_.advance(20'000);
    EXPECT_EQ(text(), strict ? "no file" : "a=");
    EXPECT_EQ(current(), !strict);
  }
  EXPECT_EQ(log_.count("{{key.a}} names no key"), 2U);
}

}  // namespace
}  // namespace gatehouse::templates
