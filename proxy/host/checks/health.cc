#include "proxy/host/checks/health.h"

namespace gatehouse::agent {

bool Health::observe(bool passed) {
  const State seen = passed ? State::kHealthy : State::kUnhealthy;
  if (seen == state_) {
    against_ = 0;
    return false;
  }
  ++against_;
  const bool first_success = passed && state_ == State::kUnknown;
  if (!first_success && against_ < (passed ? rise_ : fall_)) return false;
  state_ = seen;
  against_ = 0;
  return true;
}

}  // namespace gatehouse::agent
