#include "common/env/init_process.h"

#include <pthread.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <set>
#include <thread>

#include "common/base/check.h"
#include "common/base/mutex.h"
#include "common/base/thread_name.h"

namespace gatehouse::env {
namespace {

// A SIGCHLD handler would interrupt the system calls of other threads.
constexpr std::chrono::milliseconds kOrphanPollInterval{500};

struct ReservedChildren {
  Mutex mutex;
  // An ID can be reused between its collection and its release.
  std::multiset<pid_t> pids GUARDED_BY(mutex);
};

// Null except in process 1. Never destroyed: the reaper runs until the process exits.
ReservedChildren* reserved_children = nullptr;

// A reserved child hides those behind it until its owner has collected it.
bool reap_one_orphan() {
  const MutexLock lock(reserved_children->mutex);
  siginfo_t child{};
  if (::waitid(P_ALL, 0, &child, WEXITED | WNOHANG | WNOWAIT) != 0) return false;
  if (child.si_pid == 0 || reserved_children->pids.contains(child.si_pid)) return false;
  return ::waitpid(child.si_pid, nullptr, WNOHANG) > 0;
}

}  // namespace

void act_as_init() {
  if (::getpid() != 1) return;
  CHECK(reserved_children == nullptr);
  reserved_children = new ReservedChildren;
  struct sigaction terminate {};
  terminate.sa_handler = [](int number) { ::_exit(128 + number); };
  for (const int number : {SIGTERM, SIGINT}) ::sigaction(number, &terminate, nullptr);

  // The reaper must not receive signals that other threads block in order to wait for them.
  sigset_t all;
  sigset_t before;
  ::sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, &before);
  std::thread([] {
    name_this_thread("reaper");
    for (;;) {
      if (!reap_one_orphan()) std::this_thread::sleep_for(kOrphanPollInterval);
    }
  }).detach();
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

pid_t spawn_reserved_child(const std::function<pid_t()>& spawn) {
  if (reserved_children == nullptr) return spawn();
  const MutexLock lock(reserved_children->mutex);
  const pid_t pid = spawn();
  if (pid != 0) reserved_children->pids.insert(pid);
  return pid;
}

void release_child(pid_t pid) {
  if (reserved_children == nullptr) return;
  const MutexLock lock(reserved_children->mutex);
  const auto found = reserved_children->pids.find(pid);
  CHECK(found != reserved_children->pids.end());
  reserved_children->pids.erase(found);
}

}  // namespace gatehouse::env
