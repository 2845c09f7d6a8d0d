// The duties of process 1, for programs that run in a container without an init.
#pragma once

#include <sys/types.h>

#include <functional>

namespace gatehouse::env {

// Call once, at the start of main(). Does nothing unless this is process 1. From then on:
// - SIGTERM and SIGINT end the process with 128 + the signal whenever nothing else handles them.
//   The kernel would discard them.
// - Every child that is not reserved is reaped within a second of its exit.
void act_as_init();

// Calls `spawn`, which returns the ID of a new child, or 0 if it failed. The child's exit status is
// left to the caller, who calls release_child() after collecting it or when no longer interested.
// Any thread.
pid_t spawn_reserved_child(const std::function<pid_t()>& spawn);
void release_child(pid_t pid);

}  // namespace gatehouse::env
