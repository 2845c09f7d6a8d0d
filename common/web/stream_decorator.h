// StreamDecorator: sits between an HTTP stream and its handler and forwards every call in both
// directions. Subclasses override what they change, and call start_handler() last in their
// constructor.
//
// Thread: the stream's.
#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include "common/http/exchange.h"

namespace gatehouse::web {

// Creates the handler of a request. Never returns null.
using StartHandler = std::function<std::unique_ptr<http::StreamHandler>(http::ServerStream&)>;

class StreamDecorator : public http::StreamHandler, public http::ServerStream {
 public:
  void on_body(std::string_view bytes) override { handler_->on_body(bytes); }
  void on_end(const http::Headers& trailers) override { handler_->on_end(trailers); }
  void on_writable() override { handler_->on_writable(); }
  bool waits_for_others() const override { return handler_->waits_for_others(); }
  bool response_is_finite() const override { return handler_->response_is_finite(); }
  size_t incomplete_request_bytes() const override { return handler_->incomplete_request_bytes(); }
  void on_abort(const http::Abort& why) override { handler_->on_abort(why); }

  const http::RequestHead& request() const override { return stream_.request(); }
  const env::PeerInfo& peer() const override { return stream_.peer(); }
  int http_major() const override { return stream_.http_major(); }
  bool upgradable() const override { return stream_.upgradable(); }
  void send_head(int status, const http::Headers& headers) override {
    stream_.send_head(status, headers);
  }
  void send_body(std::string_view bytes) override { stream_.send_body(bytes); }
  void send_end(const http::Headers& trailers) override { stream_.send_end(trailers); }
  size_t unsent() const override { return stream_.unsent(); }
  void consumed(size_t bytes) override { stream_.consumed(bytes); }
  void abort(http::ErrorCode code) override { stream_.abort(code); }

 protected:
  explicit StreamDecorator(http::ServerStream& stream) : stream_(stream) {}

  void start_handler(const StartHandler& start) { handler_ = start(*this); }
  // For the subclass's destructor: a handler may use its stream while it is being destroyed.
  void destroy_handler() { handler_.reset(); }

 private:
  http::ServerStream& stream_;
  std::unique_ptr<http::StreamHandler> handler_;
};

}  // namespace gatehouse::web
