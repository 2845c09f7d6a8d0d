#include "proxy/key_space/confined.h"

#include <memory>
#include <utility>

#include "common/base/check.h"
#include "proto/rpc.pb.h"
#include "proxy/key_space/prefix_stripper.h"
#include "proxy/key_space/rewrite.h"

namespace gatehouse::key_space {

namespace {

// Between the client's call and the handler of the confined service, which takes this for its call.
class Confined final : public rpc::ServerHandler, private rpc::ServerCall {
 public:
  Confined(rpc::ServerCall& call, const rpc::Server::HandlerFactory& factory, const KeySpace& keys,
           const Rewrite& rewrite)
      : call_(call), keys_(keys), rewrite_(rewrite), handler_(factory(*this)) {}

  void on_message(std::string_view message) override {
    if (finished_) return;
    if (rewrite_.request == nullptr) return handler_->on_message(message);
    const Result<std::string> rewritten = rewrite_.request(keys_, message);
    if (rewritten.ok()) return handler_->on_message(*rewritten);
    handler_->on_cancel(rewritten.status());
    // In grpc-go's words.
    finish(internal_error("grpc: error unmarshalling request: " + rewritten.status().message()));
  }
  void on_half_close() override {
    if (!finished_) handler_->on_half_close();
  }
  void on_can_send() override {
    if (!finished_) handler_->on_can_send();
  }
  Status too_late() const override { return handler_->too_late(); }
  void on_cancel(const Status& why) override {
    if (!finished_) handler_->on_cancel(why);
  }

 private:
  const rpc::Method& method() const override { return call_.method(); }
  const rpc::Metadata& metadata() const override { return call_.metadata(); }
  const env::PeerInfo& peer() const override { return call_.peer(); }
  env::Executor& executor() override { return call_.executor(); }
  bool in_process() const override { return call_.in_process(); }
  std::optional<uint64_t> deadline_ms() const override { return call_.deadline_ms(); }
  void send_initial_metadata(const rpc::Metadata& metadata) override {
    if (!finished_) call_.send_initial_metadata(metadata);
  }
  void send(std::string_view message) override {
    if (finished_) return;
    if (rewrite_.response == nullptr) return call_.send(message);
    const Result<std::string> rewritten = rewrite_.response(keys_, message);
    if (rewritten.ok()) return call_.send(*rewritten);
    finish(internal_error("a member's answer is not to be read: " + rewritten.status().message()));
  }
  void send_part(std::string&& bytes, size_t remaining) override {
    if (finished_) return;
    if (stripper_ == nullptr || stripper_->remaining() == 0) {
      const auto* const type = method().name == "Watch"
                                   ? etcdserverpb::WatchResponse::descriptor()
                                   : transcode::streamed_response_type(method().path());
      stripper_ = std::make_unique<PrefixStripper>(keys_, *type, bytes.size() + remaining);
    }
    std::string stripped;
    stripped.reserve(bytes.capacity());
    if (!stripper_->feed(bytes, stripped)) {
      return finish(internal_error("gatehouse-proxy: the member's response is malformed"));
    }
    if (!stripped.empty()) call_.send_part(std::move(stripped), stripper_->remaining());
  }
  bool can_send() const override { return call_.can_send(); }
  void finish(const Status& status, const rpc::Metadata& trailing = {}) override {
    if (!std::exchange(finished_, true)) call_.finish(status, trailing);
  }
  void want_message() override {
    if (!finished_) call_.want_message();
  }

  rpc::ServerCall& call_;
  const KeySpace& keys_;
  const Rewrite rewrite_;
  bool finished_ = false;
  std::unique_ptr<PrefixStripper> stripper_;           // of a response in parts
  const std::unique_ptr<rpc::ServerHandler> handler_;  // last: it may call back while it is made
};

class Refused final : public rpc::ServerHandler {
 public:
  explicit Refused(rpc::ServerCall& call) : call_(call) {}
  void on_message(std::string_view) override {}
  void on_half_close() override {
    call_.finish(Status(StatusCode::kPermissionDenied,
                        "this proxy serves one namespace (--namespace), and " +
                            call_.method().name +
                            " would show what is outside of it: ask a member"));
  }
  void on_cancel(const Status&) override {}

 private:
  rpc::ServerCall& call_;
};

}  // namespace

void add_confined(rpc::Server& server, const rpc::Server& services, const KeySpace& keys) {
  for (const rpc::Method& method : services.methods()) {
    const Result<rpc::Server::Registered> registered = services.find(method.path());
    CHECK(registered.ok());
    const Rewrite rewrite = rewrite_of(method.path());
    if (rewrite.refused) {
      server.add(method, [](rpc::ServerCall& call) { return std::make_unique<Refused>(call); });
      continue;
    }
    const rpc::Server::HandlerFactory& factory = *registered->factory;
    if (rewrite.passes()) {
      server.add(method, factory);
      continue;
    }
    server.add(method, [&factory, &keys, rewrite](rpc::ServerCall& call) {
      return std::make_unique<Confined>(call, factory, keys, rewrite);
    });
  }
}

}  // namespace gatehouse::key_space
