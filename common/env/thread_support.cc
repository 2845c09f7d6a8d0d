#include "common/env/thread_support.h"

#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstddef>
#include <cstdio>

namespace gatehouse::env {
namespace {

// Without arguments, the call creates nothing.
bool clone3_is_denied() { return syscall(SYS_clone3, nullptr, 0) != 0 && errno == EPERM; }

}  // namespace

void ensure_thread_support() {
  if (!clone3_is_denied()) return;
  // Of several filters that fail a call, the newest one sets the error.
  std::array<sock_filter, 4> filter = {{
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_clone3, 0, 1),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | ENOSYS),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
  }};
  const sock_fprog program{filter.size(), filter.data()};
  prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
  prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program);
  if (!clone3_is_denied()) return;
  std::fprintf(stderr,
               "%s: cannot start threads because the clone3 system call is denied; upgrade the "
               "container runtime, or allow clone3 in its seccomp profile\n",
               program_invocation_short_name);
  _exit(1);
}

}  // namespace gatehouse::env
