#include "common/rpc/lasting_calls.h"

#include <cstdint>
#include <memory>
#include <utility>

#include "common/base/check.h"

namespace gatehouse::rpc {
namespace {

// The handler of a call whose client hears the status at once.
class Refused final : public ServerHandler {
 public:
  void on_message(std::string_view) override {}
  void on_half_close() override {}
  void on_cancel(const Status&) override {}
};

}  // namespace

// Between a call and its handler, which sends by itself: only what the client sends passes here.
class LastingCalls::Call final : public ServerHandler {
 public:
  Call(LastingCalls& calls, ServerCall& call, std::unique_ptr<ServerHandler> handler)
      : calls_(calls), call_(call), handler_(std::move(handler)), next_(calls.first_) {
    if (next_ != nullptr) next_->previous_ = this;
    calls_.first_ = this;
  }
  ~Call() override {
    (previous_ != nullptr ? previous_->next_ : calls_.first_) = next_;
    if (next_ != nullptr) next_->previous_ = previous_;
  }

  void end(const Status& why) {
    ended_ = true;
    call_.finish(why);
    handler_->on_cancel(why);
  }
  bool ended() const { return ended_; }
  Call* next() const { return next_; }

  void on_message(std::string_view message) override { handler_->on_message(message); }
  void on_half_close() override { handler_->on_half_close(); }
  void on_can_send() override { handler_->on_can_send(); }
  Status too_late() const override { return handler_->too_late(); }
  void on_cancel(const Status& why) override { handler_->on_cancel(why); }

 private:
  LastingCalls& calls_;
  ServerCall& call_;
  const std::unique_ptr<ServerHandler> handler_;
  Call* previous_ = nullptr;
  Call* next_;
  bool ended_ = false;
};

LastingCalls::~LastingCalls() { CHECK(first_ == nullptr); }

void LastingCalls::watch_over(Server& server, bool (*lasts)(std::string_view path)) {
  server.wrap([this, lasts](const Method& method, Server::HandlerFactory factory) {
    if (!lasts(method.path())) return factory;
    return Server::HandlerFactory(
        [this, factory = std::move(factory)](ServerCall& call) -> std::unique_ptr<ServerHandler> {
          if (!ended_) return std::make_unique<Call>(*this, call, factory(call));
          call.finish(*ended_);
          return std::make_unique<Refused>();
        });
  });
}

size_t LastingCalls::size() const {
  size_t count = 0;
  for (const Call* call = first_; call != nullptr; call = call->next()) {
    if (!call->ended()) ++count;
  }
  return count;
}

void LastingCalls::end_some(size_t count, const Status& why) {
  // A call stays in the list until a later turn drops its handler.
  for (Call* call = first_; call != nullptr && count > 0; call = call->next()) {
    if (call->ended()) continue;
    call->end(why);
    --count;
  }
}

void LastingCalls::end_all(const Status& why) {
  ended_ = why;
  end_some(SIZE_MAX, why);
}

}  // namespace gatehouse::rpc
