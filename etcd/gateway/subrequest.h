// Subrequest: a unary REST call that the gateway makes to itself with a client's credentials.
//
// Thread: the stream's.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "common/http/exchange.h"
#include "etcd/gateway/browser.h"

namespace gatehouse::gateway {

class Subrequest final : private http::ServerStream {
 public:
  using Start = std::function<std::unique_ptr<http::StreamHandler>(http::ServerStream&)>;

  // `done` gets the body of the response or of the error, and must not destroy the subrequest.
  Subrequest(const http::ServerStream& client, const Start& start, std::string_view path,
             std::string_view body, std::function<void(std::string_view)> done)
      : request_(post_for(client.request())), peer_(client.peer()), done_(std::move(done)) {
    request_.path = path;
    handler_ = start(*this);
    handler_->on_body(body);
    handler_->on_end({});
  }

  // Must precede destruction, unless the event loop is shutting down.
  void cancel(const http::Abort& why) {
    if (!std::exchange(ended_, true)) handler_->on_abort(why);
  }

 private:
  const http::RequestHead& request() const override { return request_; }
  const env::PeerInfo& peer() const override { return peer_; }
  int http_major() const override { return 1; }
  size_t unsent() const override { return 0; }
  void consumed(size_t) override {}
  void send_head(int, const http::Headers&) override {}
  void send_body(std::string_view bytes) override { response_ += bytes; }
  void send_end(const http::Headers&) override {
    if (!std::exchange(ended_, true)) done_(response_);
  }
  void abort(http::ErrorCode) override { ended_ = true; }

  http::RequestHead request_;
  const env::PeerInfo peer_;
  const std::function<void(std::string_view)> done_;
  std::string response_;
  bool ended_ = false;
  std::unique_ptr<http::StreamHandler> handler_;
};

}  // namespace gatehouse::gateway
