#include "ctl/client/network.h"

#include "common/loop/loop_threads.h"

namespace gatehouse::ctl {

loop::EventLoop& network_loop() {
  static auto* const kThreads = new loop::LoopThreads("network", 1);
  return (*kThreads)[0];
}

env::Entropy& network_entropy() {
  static auto* const kEntropy = new env::SystemEntropy;
  return *kEntropy;
}

}  // namespace gatehouse::ctl
