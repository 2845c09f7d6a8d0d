#include "proxy/host/sources/port_probes.h"

#include <utility>

namespace gatehouse::sources {

class PortProbes::Probe final : public std::enable_shared_from_this<Probe>,
                                public env::ByteStream::Sink {
 public:
  Probe(PortProbes& owner, std::string address, std::function<void(bool)> done, int attempts)
      : owner_(owner), address_(std::move(address)), done_(std::move(done)), attempts_(attempts) {}
  ~Probe() { stop(); }

  void enqueue() {
    owner_.waiting_.push_back(weak_from_this());
    owner_.timer_.arm(0);
  }

  void dial() {
    ++owner_.running_;
    waited_ms_ = 0;
    timer_.arm(kStepMs);
    dial_ = owner_.dialer_.dial(address_, [this](Result<std::unique_ptr<env::ByteStream>> stream) {
      if (!stream.ok()) return finish(false);
      stream_ = *std::move(stream);
      stream_->start(*this);
      stream_->finish_writing();
    });
  }

 private:
  // The timeout is counted in steps. A stall of this process then uses up only one of them, and
  // does not fail all probes whose results are waiting to be read.
  static constexpr uint64_t kStepMs = 250;

  void on_bytes(std::string_view) override { on_response(); }
  void on_end() override { on_response(); }
  void on_drained() override {}
  // Some servers, such as HAProxy, close with a reset.
  void on_broken(const Status&) override { on_response(); }

  // A stream must not be destroyed within its own callbacks.
  void on_response() {
    responded_ = true;
    timer_.arm(0);
  }

  void on_timer() {
    if (responded_) return finish(true);
    if (!dial_) return enqueue();
    waited_ms_ += kStepMs;
    if (waited_ms_ >= kTimeoutMs) return finish(false);
    timer_.arm(kStepMs);
  }

  void stop() {
    if (!dial_) return;
    dial_.reset();
    stream_.reset();
    timer_.cancel();
    --owner_.running_;
    owner_.timer_.arm(0);
  }

  void finish(bool responds) {
    const std::shared_ptr<Probe> alive = shared_from_this();
    stop();
    if (!responds && --attempts_ > 0) return timer_.arm(kPauseMs);
    done_(responds);
  }

  PortProbes& owner_;
  const std::string address_;
  const std::function<void(bool)> done_;
  int attempts_;
  std::unique_ptr<net::Dial> dial_;  // while an attempt is running
  std::unique_ptr<env::ByteStream> stream_;
  bool responded_ = false;
  uint64_t waited_ms_ = 0;
  env::Timer timer_{owner_.executor_, [this] { on_timer(); }};
};

std::shared_ptr<PortProbes::Probe> PortProbes::start(std::string address,
                                                     std::function<void(bool)> done, int attempts) {
  auto probe = std::make_shared<Probe>(*this, std::move(address), std::move(done), attempts);
  probe->enqueue();
  return probe;
}

void PortProbes::start_waiting() {
  for (; running_ < kMaxRunning && !waiting_.empty(); waiting_.pop_front()) {
    if (const std::shared_ptr<Probe> probe = waiting_.front().lock()) probe->dial();
  }
}

}  // namespace gatehouse::sources
