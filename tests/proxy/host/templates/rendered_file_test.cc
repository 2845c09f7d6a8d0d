#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "common/env/whole_file.h"
#include "proxy/host/templates/file_group.h"
#include "tests/common/sim/executor.h"
#include "tests/common/sim/log_capture.h"
#include "tests/proxy/host/fake_commands.h"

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

  void restart(std::optional<uint32_t> mode = 0664) {
    start({{.source = directory_ + "/in",
            .destination = directory_ + "/out",
            .mode = mode,
            .check = {"check", "{}"},
            .reload = {"reload"}}});
  }
  void start(const std::vector<TemplateDeclaration>& declared) {
    commands_.started.clear();
    group_.emplace(RenderedFile::Context{sim_, commands_, metrics_, log_.logger()}, declared);
  }
  // Its check runs after it is installed.
  TemplateDeclaration fragment(const std::string& name, const std::string& check = "check") const {
    return {.source = directory_ + "/in",
            .destination = directory_ + '/' + name,
            .check = {check},
            .reload = {"reload"}};
  }
  void set_input(const Input& input, const std::string& name = "out", int64_t modified = 0) {
    group_->set_snapshots(
        {{directory_ + '/' + name, {.input = [input] { return input; }, .modified = modified}}});
  }
  void set(const std::string& value, uint64_t then_ms = 2000) {
    set_input({.keys = {{"a", value}}});
    sim_.advance(then_ms);
  }
  std::string text(const std::string& name = "out") const {
    const Result<env::WholeFile> file = env::read_whole_file(directory_ + '/' + name, 100);
    return file.ok() ? file->bytes : "no file";
  }
  auto files() const { return std::distance(std::filesystem::directory_iterator(directory_), {}); }
  bool current() {
    return registry_.serialize().find("current{file=\"" + directory_ + "/out\"} 1") !=
           std::string::npos;
  }

  std::string directory_ = ::testing::TempDir() + "gatehouse-templates-XXXXXX";
  env::SimExecutor sim_;
  agent::testing::FakeCommands commands_{sim_};
  metrics::Registry registry_;
  const Metrics metrics_{registry_};
  log::Capture log_;
  std::optional<FileGroup> group_;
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
  sim_.advance(FileGroup::kRetryMs);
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
    set_input(input);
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

TEST_F(RenderedFileTest, ANewFileIsClosedToOthersUnlessAModeIsDeclared) {
  struct Case {
    mode_t umask;
    std::optional<uint32_t> declared;
    uint32_t mode;
  };
  for (const Case& each :
       {Case{0, {}, 0640}, Case{022, {}, 0640}, Case{077, {}, 0600}, Case{077, 0644, 0644}}) {
    const mode_t former = ::umask(each.umask);
    std::filesystem::remove(directory_ + "/out");
    restart(each.declared);
    for (const char* value : {"1", "2"}) {
      set(value);
      EXPECT_EQ(text(), std::string("a=") + value);
      EXPECT_EQ(file_state(directory_ + "/out").mode & 0777, each.mode) << each.umask;
    }
    ::umask(former);
  }
}

TEST_F(RenderedFileTest, StaysWhileAKeyIsMissing) {
  set("1");
  set_input({});
  sim_.advance(20'000);
  EXPECT_EQ(text(), "a=1");
  EXPECT_FALSE(current());
  EXPECT_EQ(log_.count("{{key.a}} names no key"), 1U);
}

TEST_F(RenderedFileTest, OnlyAServiceWithTooFewInstancesKeepsItsLastOnes) {
  std::ofstream(directory_ + "/in")
      << "{{#services}}{{#instances}}{{host}} {{/instances}}{{/services}}";
  const TemplateDeclaration declared{.source = directory_ + "/in",
                                     .destination = directory_ + "/out",
                                     .services = {"api", "web"},
                                     .min_instances = 1};
  const auto deploy = [this](const std::string& api, const std::string& web) {
    Input input{.services = {{"api", {}}, {"web", {{"w", R"({"host":")" + web + "\"}"}}}}};
    if (!api.empty()) input.services["api"]["a"] = R"({"host":")" + api + "\"}";
    set_input(input);
    sim_.advance(3000);
    return text() + (current() ? "current" : "");
  };
  start({declared});
  EXPECT_EQ(deploy("", "w1"), "no file");
  EXPECT_EQ(deploy("a1", "w1"), "a1 w1 current");
  EXPECT_EQ(deploy("", "w2"), "a1 w2 ");
  start({declared});
  EXPECT_EQ(deploy("", "w3"), "a1 w3 ");
  EXPECT_EQ(deploy("a2", "w3"), "a2 w3 current");
  EXPECT_GT(log_.count("the service api has no records"), 0U);
}

TEST_F(RenderedFileTest, ACheckWithoutAPathSeesTheNewFileAndRollsItBack) {
  TemplateDeclaration declared = fragment("out");
  declared.mode = 0644;
  start({declared});
  commands_.outcomes["check"] = unavailable("bad directive");
  set("1");
  EXPECT_EQ(text(), "no file");
  ASSERT_TRUE(env::write_new_file(declared.destination, "old\n", 0600).ok());
  set("2", 1);
  EXPECT_EQ(text(), "a=2");
  sim_.advance(100);
  EXPECT_EQ(text(), "old\n");
  EXPECT_EQ(file_state(declared.destination).mode & 0777, 0600U);
  EXPECT_THAT(commands_.started, ElementsAre("check", "check"));
  EXPECT_EQ(files(), 2);
}

TEST_F(RenderedFileTest, AStopDuringTheCheckRollsBack) {
  start({fragment("out")});
  set("1");
  set("2", 1);
  EXPECT_EQ(text(), "a=2");
  group_.reset();
  EXPECT_EQ(text(), "a=1");
  EXPECT_EQ(files(), 2);
}

TEST_F(RenderedFileTest, AGroupIsCheckedAndReloadedOnce) {
  start({fragment("x"), fragment("y")});
  for (const char* name : {"x", "y"}) set_input({.keys = {{"a", name}}}, name);
  sim_.advance(10'000);
  EXPECT_EQ(text("x") + text("y"), "a=xa=y");
  EXPECT_THAT(commands_.started, ElementsAre("check", "reload"));
}

TEST_F(RenderedFileTest, AFailureHoldsBackOnlyTheFilesOfItsTransaction) {
  commands_.outcomes["bad"] = unavailable("bad key");
  for (const std::string when : {"staged", "installed"}) {
    TemplateDeclaration key = fragment("key", "bad");
    if (when == "staged") key.check.emplace_back("{}");
    start({fragment("cert"), key, fragment("out")});
    for (const char* name : {"cert", "key"}) set_input({}, name, /*modified=*/7);
    set(when);
    EXPECT_EQ(text("cert"), "no file");
    EXPECT_EQ(text("key"), "no file");
    EXPECT_EQ(text(), "a=" + when);
    EXPECT_TRUE(current());
    EXPECT_EQ(std::count(commands_.started.begin(), commands_.started.end(), "reload"), 1);
  }
}

TEST_F(RenderedFileTest, WaitsForQuietButNotForever) {
  TemplateDeclaration declared = fragment("out");
  declared.wait_ms = 2000;
  declared.max_wait_ms = 7500;
  start({declared});
  for (int i = 1; i <= 7; ++i) set(std::to_string(i), 1000);
  EXPECT_EQ(text(), "no file");
  set("8", 1000);
  set("9", 1900);
  EXPECT_EQ(text(), "a=8");
  sim_.advance(200);
  EXPECT_EQ(text(), "a=9");
}

}  // namespace
}  // namespace gatehouse::templates
