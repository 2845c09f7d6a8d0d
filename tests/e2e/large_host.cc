// A library for LD_PRELOAD that imitates a large host: it reports 96 CPUs, and requests transparent
// huge pages for the allocator's mappings, as if the kernel's setting were "always".
#include <sched.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name,performance-no-int-to-ptr)
int sched_getaffinity(pid_t /*pid*/, size_t size, cpu_set_t* set) noexcept {
  CPU_ZERO_S(size, set);
  for (size_t cpu = 0; cpu < 96; ++cpu) CPU_SET_S(cpu, size, set);
  return 0;
}

void* mmap(void* hint, size_t size, int protection, int flags, int fd, off_t offset) noexcept {
  auto* const address =
      reinterpret_cast<void*>(syscall(SYS_mmap, hint, size, protection, flags, fd, offset));
  if (address != MAP_FAILED && (flags & MAP_ANONYMOUS) != 0) madvise(address, size, MADV_HUGEPAGE);
  return address;
}
// NOLINTEND(readability-inconsistent-declaration-parameter-name,performance-no-int-to-ptr)
