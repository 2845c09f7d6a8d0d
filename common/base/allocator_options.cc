// The servers' options for jemalloc, which reads them before main(). MALLOC_CONF overrides them.
#include <jemalloc/jemalloc.h>
#include <malloc.h>
#include <pthread.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <string>

// By default there are four arenas per CPU of the host, none of which reuses another's free pages.
// Transparent huge pages would make 2 MiB resident wherever one page is in use.
const char* malloc_conf = "max_background_threads:1,narenas:4,thp:never";

namespace {

bool is_configured(const char* option) {
  const char* const options = std::getenv("MALLOC_CONF");
  return options != nullptr && std::strstr(options, option) != nullptr;
}

// Extent hooks that keep unused pages inaccessible. A result of true means failure.
constexpr int kExtentFlags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE;
extent_hooks_t* default_hooks = nullptr;

void* reserve_extent(extent_hooks_t* /*hooks*/, void* address, size_t size, size_t alignment,
                     bool* zeroed, bool* committed, unsigned arena) {
  if (*committed || address != nullptr || alignment > static_cast<size_t>(getpagesize())) {
    return default_hooks->alloc(default_hooks, address, size, alignment, zeroed, committed, arena);
  }
  void* const extent = mmap(nullptr, size, PROT_NONE, kExtentFlags, -1, 0);
  if (extent == MAP_FAILED) return nullptr;
  madvise(extent, size, MADV_NOHUGEPAGE);
  return extent;
}

bool commit_pages(extent_hooks_t* /*hooks*/, void* extent, size_t /*size*/, size_t offset,
                  size_t length, unsigned /*arena*/) {
  return mprotect(static_cast<char*>(extent) + offset, length, PROT_READ | PROT_WRITE) != 0;
}

bool decommit_pages(extent_hooks_t* /*hooks*/, void* extent, size_t /*size*/, size_t offset,
                    size_t length, unsigned /*arena*/) {
  // Each hole adds two mappings. With holes of this size, 512 MiB stay below vm.max_map_count.
  // jemalloc purges smaller ones instead.
  constexpr size_t kMinHoleBytes = size_t{16} << 10;
  if (length < kMinHoleBytes) return true;
  char* const pages = static_cast<char*>(extent) + offset;
  return madvise(pages, length, MADV_DONTNEED) != 0 || mprotect(pages, length, PROT_NONE) != 0;
}

// Adjacent mappings can always be merged. jemalloc 5.3's own hook initializes the thread's cache,
// under a lock that this needs, and so deadlocks a thread that has only freed memory so far.
bool merge_extents(extent_hooks_t* /*hooks*/, void* /*first*/, size_t /*first_size*/,
                   void* /*second*/, size_t /*second_size*/, bool /*committed*/,
                   unsigned /*arena*/) {
  return false;
}

void shrink_thread_stacks() {
  constexpr size_t kStackBytes = size_t{1} << 20;
  pthread_attr_t attributes;
  pthread_attr_init(&attributes);
  pthread_attr_setstacksize(&attributes, kStackBytes);
  pthread_setattr_default_np(&attributes);
  pthread_attr_destroy(&attributes);
}

void protect_unused_pages() {
  size_t size = sizeof(void*);
  if (mallctl("arena.0.extent_hooks", static_cast<void*>(&default_hooks), &size, nullptr, 0) != 0)
    return;
  static extent_hooks_t hooks = *default_hooks;
  hooks.alloc = reserve_extent;
  hooks.commit = commit_pages;
  hooks.decommit = decommit_pages;
  hooks.merge = merge_extents;
  unsigned arenas = 0;
  size = sizeof arenas;
  mallctl("opt.narenas", &arenas, &size, nullptr, 0);
  // The arena for allocations of 8 MiB or more follows the others, and exists once it was used.
  if (void* const huge = mallocx(size_t{8} << 20, 0)) dallocx(huge, 0);
  for (unsigned arena = 0; arena <= arenas; ++arena) {
    extent_hooks_t* replacement = &hooks;
    const std::string name = "arena." + std::to_string(arena);
    mallctl((name + ".extent_hooks").c_str(), nullptr, nullptr, static_cast<void*>(&replacement),
            sizeof(void*));
    ssize_t decay_ms = 0;
    mallctl((name + ".dirty_decay_ms").c_str(), nullptr, nullptr, &decay_ms, sizeof decay_ms);
  }
}

// RLIMIT_DATA counts writable address space even if it is unused: 8 MiB for each thread's stack,
// and all that jemalloc has ever mapped. Large writes take that to about 300 MiB in a member that
// is sized for 256 MiB. Only such tight limits get the hooks, and any "retain" option in
// MALLOC_CONF turns them off.
void fit_small_data_limit() {
  constexpr rlim_t kMaxSmallLimitBytes = rlim_t{2} << 30;
  constexpr rlim_t kTightLimitBytes = rlim_t{512} << 20;
  rlimit limit{};
  if (getrlimit(RLIMIT_DATA, &limit) != 0 || limit.rlim_cur > kMaxSmallLimitBytes) return;
  shrink_thread_stacks();
  if (limit.rlim_cur < kTightLimitBytes && !is_configured("retain:")) protect_unused_pages();
}

// Without its background thread, jemalloc returns free pages only during later allocations, which
// delays a busy event loop and never happens in an idle one. malloc_conf would start the thread too
// early for a static program: glibc would still ask for an executable stack, which systemd's
// MemoryDenyWriteExecute refuses.
void start_allocator_thread() {
  if (is_configured("background_thread:")) return;
  bool enabled = true;
  mallctl("background_thread", nullptr, nullptr, &enabled, sizeof enabled);
}

[[gnu::constructor]] void configure_allocator() {
  fit_small_data_limit();
  start_allocator_thread();
}

}  // namespace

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
