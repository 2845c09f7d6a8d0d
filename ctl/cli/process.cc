#include "ctl/cli/process.h"

#include <poll.h>
#include <spawn.h>
#include <sys/eventfd.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <map>

#include "common/base/check.h"
#include "common/env/init_process.h"
#include "ctl/cli/go_text.h"

extern char** environ;  // NOLINT: POSIX

namespace gatehouse::ctl {
namespace {

std::string signal_text(int number) {
  const char* words = strsignal(number);
  std::string text = words == nullptr ? std::to_string(number) : words;
  for (char& c : text) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  return "signal: " + text;
}

std::vector<char*> pointers(const std::vector<std::string>& texts) {
  std::vector<char*> list;
  for (const std::string& text : texts) list.push_back(const_cast<char*>(text.c_str()));
  list.push_back(nullptr);
  return list;
}

sigset_t end_signals() {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGINT);
  sigaddset(&set, SIGTERM);
  for (const int number : {SIGHUP, SIGQUIT}) {  // nohup has the first one ignored
    struct sigaction now = {};
    if (sigaction(number, nullptr, &now) == 0 && now.sa_handler != SIG_IGN) {
      sigaddset(&set, number);
    }
  }
  return set;
}

// Of the processes in this group: whose child each is.
std::map<int, int> parents_in_group() {
  std::map<int, int> parents;
  std::error_code ignored;
  for (const auto& entry : std::filesystem::directory_iterator("/proc", ignored)) {
    const int pid = std::atoi(entry.path().filename().c_str());
    if (pid <= 0) continue;
    std::ifstream file(entry.path() / "stat");
    std::string line;
    std::getline(file, line);
    // "12 (name) S 1 12 …": a name may have brackets in it.
    const size_t name_end = line.rfind(')');
    int parent = 0;
    int group = 0;
    if (name_end != std::string::npos &&
        std::sscanf(line.c_str() + name_end, ") %*c %d %d", &parent, &group) == 2 &&
        group == getpgrp()) {
      parents[pid] = parent;
    }
  }
  return parents;
}

}  // namespace

CommandEnd run_command(const std::vector<std::string>& arguments,
                       const std::vector<std::string>& variables,
                       const std::function<void(int pid)>& on_start,
                       const std::function<void()>& on_end) {
  std::vector<std::string> environment = variables;
  for (char** entry = environ; *entry != nullptr; ++entry) environment.emplace_back(*entry);
  const std::vector<char*> argv = pointers(arguments);
  const std::vector<char*> envp = pointers(environment);
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  sigset_t none;
  sigemptyset(&none);
  posix_spawnattr_setsigmask(&attributes, &none);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
  int error = 0;
  const pid_t pid = env::spawn_reserved_child([&] {
    pid_t child = 0;
    error = posix_spawnp(&child, argv[0], nullptr, &attributes, argv.data(), envp.data());
    return error == 0 ? child : 0;
  });
  posix_spawnattr_destroy(&attributes);
  if (error != 0) {
    const std::string why =
        error == ENOENT ? "executable file not found in $PATH" : strerror(error);
    return {1, "exec: " + go_quote(arguments[0]) + ": " + why, false};
  }
  if (on_start) on_start(pid);
  // Until it is waited for, its number is nobody else's.
  siginfo_t ended;
  while (waitid(P_PID, static_cast<id_t>(pid), &ended, WEXITED | WNOWAIT) < 0 && errno == EINTR) {
  }
  if (on_end) on_end();
  int status = 0;
  while (waitpid(pid, &status, 0) < 0 && errno == EINTR) {
  }
  env::release_child(pid);
  if (WIFSIGNALED(status)) return {128 + WTERMSIG(status), signal_text(WTERMSIG(status))};
  const int code = WEXITSTATUS(status);
  return {code, code == 0 ? "" : "exit status " + std::to_string(code)};
}

void end_command(int pid) {
  const std::map<int, int> parents = parents_in_group();
  std::vector<int> family = {pid};
  for (size_t i = 0; i < family.size(); ++i) {
    for (const auto& [child, parent] : parents) {
      if (parent == family[i]) family.push_back(child);
    }
  }
  for (const int each : family) kill(each, SIGTERM);
}

EndSignals::EndSignals(std::function<void()> told) : wake_fd_(eventfd(0, EFD_CLOEXEC)) {
  CHECK(wake_fd_ >= 0);
  const sigset_t set = end_signals();
  pthread_sigmask(SIG_BLOCK, &set, nullptr);
  thread_ = std::thread([this, set, told = std::move(told)] {
    const int signal_fd = signalfd(-1, &set, SFD_CLOEXEC);
    CHECK(signal_fd >= 0);
    pollfd both[] = {{signal_fd, POLLIN, 0}, {wake_fd_, POLLIN, 0}};
    while (poll(both, 2, -1) < 0 && errno == EINTR) {
    }
    if (both[0].revents != 0) told();
    close(signal_fd);
  });
}

EndSignals::~EndSignals() {
  const uint64_t one = 1;
  CHECK(write(wake_fd_, &one, sizeof one) == sizeof one);
  thread_.join();
  close(wake_fd_);
}

}  // namespace gatehouse::ctl
