// slow_sync MICROSECONDS PROGRAM ARGUMENT...: becomes PROGRAM, with a delay before each fsync and
// fdatasync. LD_PRELOAD would miss static programs and Go, and ptrace slows other calls too.
#include <err.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <pthread.h>
#include <signal.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { kConcurrentSyncs = 4 };

static int listener;
static useconds_t delay_us;

static void* delay_syncs(void* unused) {
  for (;;) {
    struct seccomp_notif call = {0};
    if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call) != 0) continue;  // it was interrupted
    usleep(delay_us);
    struct seccomp_notif_resp proceed = {.id = call.id, .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};
    ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &proceed);
  }
  return unused;
}

int main(int argc, char** argv) {
  if (argc < 3) errx(2, "usage: slow_sync MICROSECONDS PROGRAM ARGUMENT...");
  delay_us = (useconds_t)strtoul(argv[1], NULL, 10);
  struct sock_filter rules[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
      BPF_JUMP(BPF_JMP | BPF_JEQ, SYS_fsync, 2, 0),
      BPF_JUMP(BPF_JMP | BPF_JEQ, SYS_fdatasync, 1, 0),
      BPF_STMT(BPF_RET, SECCOMP_RET_ALLOW),
      BPF_STMT(BPF_RET, SECCOMP_RET_USER_NOTIF),
  };
  const struct sock_fprog filter = {sizeof rules / sizeof *rules, rules};
  const unsigned flags = SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV;
  prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
  listener = (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &filter);
  if (listener < 0) err(1, "seccomp (needs Linux 5.19)");

  const pid_t program = getpid();
  const pid_t child = fork();
  if (child < 0) err(1, "fork");
  if (child > 0) {
    execv(argv[2], argv + 2);
    err(1, "%s", argv[2]);
  }
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (getppid() != program) return 0;
  for (int i = 1; i < kConcurrentSyncs; ++i) {
    pthread_t thread;
    if (pthread_create(&thread, NULL, delay_syncs, NULL) != 0) errx(1, "cannot start a thread");
  }
  delay_syncs(NULL);
}
