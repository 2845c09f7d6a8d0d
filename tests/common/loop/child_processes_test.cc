#include "common/loop/child_processes.h"

#include <gtest/gtest.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <sys/syscall.h>

#include <array>
#include <cerrno>
#include <cstddef>
#include <cstdlib>
#include <fstream>
#include <string>
#include <thread>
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

TEST_F(ChildProcessesTest, CaptureOnlyStandardOutputWithinLimits) {
  const auto capture = [this](const std::string& script, uint64_t timeout_ms = 60'000) {
    std::string output;
    const auto command =
        children_.capture({"sh", "-c", script}, timeout_ms, output, [&](const Status& status) {
          if (!status.ok()) output = status.message();
          loop_.stop();
        });
    loop_.run();
    return output;
  };
  EXPECT_EQ(capture("echo out; echo error >&2"), "out\n");
  EXPECT_EQ(capture("echo secret; echo secret >&2; exit 2"), "sh: exit code 2");
  EXPECT_EQ(capture("yes"), "sh: printed more than 32768 bytes");
  EXPECT_EQ(capture("head -c 32769 /dev/zero"), "sh: printed more than 32768 bytes");
  EXPECT_EQ(capture("echo secret; sleep 100", 50), "sh: killed after 50 ms");
}

// Makes a system call fail as on a kernel without it, for this thread and its children.
bool remove_system_call(uint32_t number) {
  std::array<sock_filter, 4> rules{{
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, number, 0, 1),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | ENOSYS),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
  }};
  const sock_fprog program{rules.size(), rules.data()};
  return ::prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
         ::prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) == 0;
}

TEST_F(ChildProcessesTest, RunOnOlderKernels) {
  std::thread([this] {
    for (const uint32_t number : {SYS_pidfd_open, SYS_clone3, SYS_close_range}) {
      ASSERT_TRUE(remove_system_call(number));
    }
    EXPECT_EQ(shell("sleep 0.1; echo late; exit 3"), "sh: exit code 3: late");
    EXPECT_EQ(run({"sleep", "100"}, 50), "sleep: killed after 50 ms");
  }).join();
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
