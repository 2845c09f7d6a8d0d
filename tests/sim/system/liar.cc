#include "tests/sim/system/liar.h"

#include <deque>
#include <memory>
#include <string>
#include <utility>

#include "common/base/check.h"
#include "common/rpc/typed.h"
#include "proto/rpc.pb.h"
#include "tests/sim/system/kernel.h"

namespace gatehouse::system_sim {
namespace {

class LyingCall final : public rpc::ServerHandler, private rpc::ServerCall {
 public:
  LyingCall(Kernel& kernel, rpc::ServerCall& call, const rpc::Server::HandlerFactory& honest)
      : kernel_(kernel), call_(call), handler_(honest(*this)) {}

  void on_message(std::string_view message) override { handler_->on_message(message); }
  void on_half_close() override { handler_->on_half_close(); }
  void on_can_send() override { handler_->on_can_send(); }
  void on_cancel(const Status& why) override {
    delay_.cancel();
    handler_->on_cancel(why);
  }

 private:
  const rpc::Method& method() const override { return call_.method(); }
  const rpc::Metadata& metadata() const override { return call_.metadata(); }
  const env::PeerInfo& peer() const override { return call_.peer(); }
  env::Executor& executor() override { return call_.executor(); }
  bool in_process() const override { return call_.in_process(); }
  std::optional<uint64_t> deadline_ms() const override { return call_.deadline_ms(); }
  bool can_send() const override { return call_.can_send(); }
  void want_message() override { call_.want_message(); }
  void send_initial_metadata(const rpc::Metadata& metadata) override {
    call_.send_initial_metadata(metadata);
  }
  void send_part(std::string&& /*bytes*/, size_t /*remaining*/) override {
    CHECK_MSG(false, "the seeds with lies have no large revision");
  }
  void finish(const Status& status, const rpc::Metadata& trailing) override {
    flush();
    call_.finish(status, trailing);
  }

  void send(std::string_view message) override {
    if (kernel_.lies() != Kernel::Lies::kNow || message.find(kLiesPrefix) == std::string::npos) {
      return pass(std::string(message));
    }
    etcdserverpb::WatchResponse response;
    CHECK(rpc::parse_message(message, response).ok());
    if (kernel_.one_in(8) && !delay_.armed()) {
      kernel_.count("fault/events delayed");
      delay_.arm(kernel_.between(1, 500));
    }
    if (kernel_.one_in(10)) {
      kernel_.count(kOmittedEvents);
      const uint64_t omitted =
          kernel_.entropy().below(static_cast<uint64_t>(response.events_size()));
      response.mutable_events()->DeleteSubrange(static_cast<int>(omitted), 1);
      if (response.events().empty()) return;
    }
    pass(response.SerializeAsString());
    if (!former_.empty() && kernel_.one_in(8)) {
      kernel_.count("fault/events repeated");
      pass(former_);
    }
    if (former_.empty() || kernel_.one_in(2)) former_ = response.SerializeAsString();
  }

  void pass(std::string message) {
    delay_.armed() ? delayed_.push_back(std::move(message)) : call_.send(message);
  }
  void flush() {
    delay_.cancel();
    for (const std::string& message : std::exchange(delayed_, {})) call_.send(message);
  }

  Kernel& kernel_;
  rpc::ServerCall& call_;
  std::string former_;
  std::deque<std::string> delayed_;
  env::Timer delay_{call_.executor(), [this] { flush(); }};
  const std::unique_ptr<rpc::ServerHandler> handler_;
};

}  // namespace

void add_liar(rpc::Server& server) {
  Kernel* const kernel = Kernel::current();
  if (kernel == nullptr || kernel->lies() == Kernel::Lies::kNone) return;
  server.wrap([kernel](const rpc::Method& method,
                       rpc::Server::HandlerFactory honest) -> rpc::Server::HandlerFactory {
    if (method.name != "Watch") return honest;
    return [kernel, honest = std::move(honest)](rpc::ServerCall& call) {
      return std::make_unique<LyingCall>(*kernel, call, honest);
    };
  });
}

}  // namespace gatehouse::system_sim
