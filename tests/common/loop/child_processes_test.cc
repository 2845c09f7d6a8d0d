#include "common/loop/child_processes.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <string>
#include <vector>

namespace gatehouse::loop {
namespace {

class ChildProcessesTest : public ::testing::Test {
 protected:
  std::string run(const std::vector<std::string>& words, uint64_t timeout_ms = 60'000) {
    std::string said = "nothing";
    std::unique_ptr<env::RunningCommand> command;
    command = children_.run(words, timeout_ms, [&](const Status& status) {
      command.reset();
      said = status.message();
      loop_.stop();
    });
    EXPECT_EQ(said, "nothing") << "from a later turn";
    loop_.run();
    return said;
  }
  std::string shell(const std::string& script) { return run({"sh", "-c", script}); }

  EventLoop loop_;
  ChildProcesses children_{loop_};
};

TEST_F(ChildProcessesTest, SayHowTheyEnded) {
  EXPECT_EQ(shell("echo fine"), "");
  EXPECT_EQ(shell("echo no; echo response >&2; exit 2"), "sh: exit code 2: no response");
  EXPECT_EQ(shell("kill -PIPE $$"), "sh: ended by signal 13");
  EXPECT_EQ(run({"/nowhere"}), "/nowhere: no such file or directory");
}

TEST_F(ChildProcessesTest, TakeWordsAsTheyAre) {
  EXPECT_EQ(run({"sh", "-c", "echo \"$0\"; exit 1", "$(id); *"}), "sh: exit code 1: $(id); *");
}

TEST_F(ChildProcessesTest, LeaveTheEndOfMuchOutput) {
  const std::string said = shell("seq 500000; exit 1");
  EXPECT_LT(said.size(), 500u);
  EXPECT_TRUE(said.ends_with(" 499999 500000")) << said;
}

TEST_F(ChildProcessesTest, GetNeitherSecretsNorDescriptors) {
  ::setenv("GATEHOUSE_PROXY_PASSWORD", "secret", 1);
  const std::ifstream inheritable("/dev/null");
  EXPECT_EQ(shell("echo \"<$GATEHOUSE_PROXY_PASSWORD>\"; ls /proc/$$/fd; exit 1"),
            "sh: exit code 1: <> 0 1 2");
  ::unsetenv("GATEHOUSE_PROXY_PASSWORD");
}

TEST_F(ChildProcessesTest, AreKilledWithTheirChildren) {
  const std::string said = run({"sh", "-c", "sleep 100 & echo $!; wait"}, 2000);
  const std::string before = "sh: killed after 2000 ms: ";
  ASSERT_TRUE(said.starts_with(before)) << said;
  const std::string sleeper = said.substr(before.size());
  EXPECT_EQ(shell("while grep -qs sleep /proc/" + sleeper + "/cmdline; do :; done"), "");
}

}  // namespace
}  // namespace gatehouse::loop
