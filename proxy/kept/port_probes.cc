#include "proxy/kept/port_probes.h"

#include <utility>

namespace gatehouse::kept {

class PortProbes::Probe : public std::enable_shared_from_this<Probe> {
 public:
  Probe(PortProbes& owner, std::string address, std::function<void(bool)> done)
      : owner_(owner), address_(std::move(address)), done_(std::move(done)) {}
  ~Probe() { stop(); }

  void dial() {
    ++owner_.running_;
    timeout_.arm(kStepMs);
    dial_ = owner_.dialer_.dial(address_, [this](const auto& stream) { finish(stream.ok()); });
  }

 private:
  // The timeout is counted in steps. A stall of this process then uses up only one of them, and
  // does not fail all probes whose results are waiting to be read.
  static constexpr uint64_t kStepMs = 250;

  void on_step() {
    waited_ms_ += kStepMs;
    if (waited_ms_ >= kTimeoutMs) return finish(false);
    timeout_.arm(kStepMs);
  }

  void stop() {
    if (!dial_) return;
    dial_.reset();
    timeout_.cancel();
    --owner_.running_;
    owner_.timer_.arm(0);
  }

  void finish(bool accepted) {
    const std::shared_ptr<Probe> alive = shared_from_this();
    stop();
    done_(accepted);
  }

  PortProbes& owner_;
  const std::string address_;
  const std::function<void(bool)> done_;
  std::unique_ptr<net::Dial> dial_;
  uint64_t waited_ms_ = 0;
  env::Timer timeout_{owner_.executor_, [this] { on_step(); }};
};

std::shared_ptr<PortProbes::Probe> PortProbes::start(std::string address,
                                                     std::function<void(bool)> done) {
  auto probe = std::make_shared<Probe>(*this, std::move(address), std::move(done));
  waiting_.push_back(probe);
  timer_.arm(0);
  return probe;
}

void PortProbes::start_waiting() {
  for (; running_ < kMaxRunning && !waiting_.empty(); waiting_.pop_front()) {
    if (const std::shared_ptr<Probe> probe = waiting_.front().lock()) probe->dial();
  }
}

}  // namespace gatehouse::kept
