#include "common/httpio/one_request.h"

#include <utility>

#include "common/base/check.h"
#include "common/httpio/exchange.h"

namespace gatehouse::httpio {

// Collects the response and keeps the deadline. It is a separate object because `done` may destroy
// the OneRequest, while an Exchange must outlive its callbacks.
class OneRequest::Collector final : public Exchange::User {
 public:
  Collector(env::Executor& executor, net::Dialer& dialer, std::string address)
      : address_(std::move(address)),
        deadline_(executor, [this] { fail("no answer in time"); }),
        progress_timer_(executor, [this] { check_progress(); }),
        exchange_(executor, dialer, kLimits, *this) {}

  void start(Content content, uint64_t timeout_ms, Done done) {
    done_ = std::move(done);
    response_ = {};
    progress_ = {};
    opened_ = false;
    timeout_ms_ = timeout_ms;
    deadline_.arm(timeout_ms);
    if (content.timeout_on_silence) progress_timer_.arm(kProgressCheckMs);
    http::RequestHead head;
    head.method = std::move(content.method);
    head.path = std::move(content.path);
    head.authority = content.headers.get("host").value_or("");
    head.headers = std::move(content.headers);
    if (!content.body.empty()) {
      head.headers.add("content-length", std::to_string(content.body.size()));
    }
    exchange_.start(address_, std::move(head), std::move(content.body));
  }

  void stop() {
    done_ = nullptr;
    deadline_.cancel();
    progress_timer_.cancel();
    exchange_.stop();
  }

  bool reusable() const { return exchange_.reusable(); }

 private:
  static constexpr Exchange::Limits kLimits{
      .dial_ms = 20'000, .quiet_ms = 0, .idle_ms = Exchange::kKeepOpen};
  static constexpr uint64_t kProgressCheckMs = 250;

  // Polled, because no callback reports that the peer has acknowledged output.
  void check_progress() {
    progress_timer_.arm(kProgressCheckMs);
    if (!opened_) return;
    const std::pair now(exchange_.unsent(), response_.body.size());
    if (std::exchange(progress_, now) != now || exchange_.uploading()) deadline_.arm(timeout_ms_);
  }

  void on_opened() override { opened_ = true; }
  void on_head(int status, const http::Headers& headers) override {
    response_.status = status;
    response_.content_type = headers.get("content-type").value_or("");
    response_.headers = headers;
  }
  void on_body(std::string_view bytes) override {
    if (response_.body.size() + bytes.size() > kMaxBodyBytes) {
      return fail("answer larger than " + std::to_string(kMaxBodyBytes) + " bytes");
    }
    response_.body.append(bytes);
  }
  void on_done() override { finish(std::move(response_)); }
  // The errors of connecting already name the address.
  void on_failed(const Status& why) override { opened_ ? fail(why.message()) : finish(why); }

  void fail(const std::string& why) {
    exchange_.stop();
    finish(unavailable(address_ + ": " + why));
  }

  void finish(Result<Response> result) {
    deadline_.cancel();
    progress_timer_.cancel();
    std::exchange(done_, nullptr)(std::move(result));
  }

  const std::string address_;
  Done done_;
  Response response_;
  bool opened_ = false;
  uint64_t timeout_ms_ = 0;
  std::pair<size_t, size_t> progress_;  // bytes unsent and received at the last check
  env::Timer deadline_;
  env::Timer progress_timer_;
  Exchange exchange_;
};

OneRequest::OneRequest(env::Executor& executor, net::Dialer& dialer, const std::string& address,
                       Content content, uint64_t timeout_ms, Done done)
    : executor_(executor), collector_(std::make_unique<Collector>(executor, dialer, address)) {
  collector_->start(std::move(content), timeout_ms, std::move(done));
}

OneRequest::~OneRequest() {
  collector_->stop();
  executor_.destroy_later(std::move(collector_));
}

bool OneRequest::reusable() const { return collector_->reusable(); }

void OneRequest::reuse(Content content, uint64_t timeout_ms, Done done) {
  CHECK(reusable());
  collector_->start(std::move(content), timeout_ms, std::move(done));
}

}  // namespace gatehouse::httpio
