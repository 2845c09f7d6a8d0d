// The network of the process: one thread with an event loop, made at its first use and never ended,
// for main leaves without it.
#pragma once

#include "common/env/entropy.h"
#include "common/loop/event_loop.h"

namespace gatehouse::ctl {

loop::EventLoop& network_loop();
env::Entropy& network_entropy();

}  // namespace gatehouse::ctl
