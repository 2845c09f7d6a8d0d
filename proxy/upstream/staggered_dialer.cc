#include "proxy/upstream/staggered_dialer.h"

namespace gatehouse::upstream {

class StaggeredDialer::Attempt final : public net::Dial {
 public:
  Attempt(StaggeredDialer& owner, std::string address, Done done)
      : owner_(owner), address_(std::move(address)), done_(std::move(done)) {
    start();
  }

 private:
  static constexpr uint64_t kLookAgainMs = 500;

  void start() {
    if (owner_.has_connected_ && owner_.failed_) {
      if (owner_.turn_is_taken_()) return timer_.arm(kLookAgainMs);
      owner_.turn_ends_ms_ = owner_.executor_.now_ms() + owner_.turn_ms_;
    }
    lower_ = owner_.lower_.dial(address_, [this](auto stream) {
      owner_.failed_ = !stream.ok();
      if (stream.ok()) {
        owner_.has_connected_ = true;
      } else {
        owner_.turn_ends_ms_ = 0;
      }
      std::exchange(done_, nullptr)(std::move(stream));  // may destroy this attempt
    });
  }

  StaggeredDialer& owner_;
  const std::string address_;
  Done done_;
  env::Timer timer_{owner_.executor_, [this] { start(); }};
  std::unique_ptr<net::Dial> lower_;
};

std::unique_ptr<net::Dial> StaggeredDialer::dial(const std::string& address, Done done) {
  return std::make_unique<Attempt>(*this, address, std::move(done));
}

}  // namespace gatehouse::upstream
