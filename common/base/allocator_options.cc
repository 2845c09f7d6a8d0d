// The servers' options for jemalloc, which reads them before main(). MALLOC_CONF overrides them.
#include <jemalloc/jemalloc.h>

// Without a thread of its own jemalloc returns free pages only in the course of later allocations:
// an event loop would pay for that, and one that has become idle would keep them for good.
const char* malloc_conf = "background_thread:true,max_background_threads:1";
