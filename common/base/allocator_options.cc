// The servers' options for jemalloc, which reads them before main(). MALLOC_CONF overrides them.
#include <jemalloc/jemalloc.h>
#include <malloc.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <cstring>

const char* malloc_conf = "max_background_threads:1";

// Without its background thread, jemalloc returns free pages only during later allocations, which
// delays a busy event loop and never happens in an idle one. malloc_conf would start the thread too
// early for a static program: glibc would still ask for an executable stack, which systemd's
// MemoryDenyWriteExecute refuses.
[[gnu::constructor]] static void start_allocator_thread() {
  const char* const options = std::getenv("MALLOC_CONF");
  if (options != nullptr && std::strstr(options, "background_thread:") != nullptr) return;
  bool enabled = true;
  mallctl("background_thread", nullptr, nullptr, &enabled, sizeof enabled);
}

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
