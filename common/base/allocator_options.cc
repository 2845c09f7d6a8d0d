// The servers' options for jemalloc, which reads them before main(). MALLOC_CONF overrides them.
#include <jemalloc/jemalloc.h>
#include <malloc.h>

#include <algorithm>
#include <cstdint>

// Without a thread of its own jemalloc returns free pages only in the course of later allocations:
// an event loop would pay for that, and one that has become idle would keep them for good.
const char* malloc_conf = "background_thread:true,max_background_threads:1";

// jemalloc does not replace this function. glibc's would describe an unused heap, and in a static
// program it would bring a second malloc() with it.
struct mallinfo2 mallinfo2() noexcept {
  uint64_t epoch = 1;  // writing it refreshes the statistics
  mallctl("epoch", nullptr, nullptr, &epoch, sizeof epoch);
  const auto statistic = [](const char* name) {
    size_t value = 0;
    size_t size = sizeof value;
    mallctl(name, &value, &size, nullptr, 0);
    return value;
  };
  struct mallinfo2 info {};
  info.uordblks = statistic("stats.allocated");
  info.arena = std::max(statistic("stats.mapped"), info.uordblks);
  info.fordblks = info.arena - info.uordblks;
  return info;
}
