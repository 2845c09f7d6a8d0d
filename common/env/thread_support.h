// Makes threads available under container runtimes that deny the clone3 system call.
#pragma once

namespace gatehouse::env {

// Call at the start of main(), before any thread or child is started.
//
// The seccomp profiles of older runtimes, such as Docker before 20.10.10, answer unknown system
// calls with EPERM. The C library falls back from clone3 to clone only after ENOSYS, so this adds a
// filter that gives that answer. If it cannot, it names the cause and exits.
void ensure_thread_support();

}  // namespace gatehouse::env
