// RevisionProbe: asks, with a client's credentials, whether a revision is ahead of the cluster.
// A response header cannot tell, because its member or mirror may lag. A linearizable read can.
//
// Thread: the stream's.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "common/codec/base64.h"
#include "common/http/exchange.h"
#include "etcd/gateway/browser.h"

namespace gatehouse::gateway {

class RevisionProbe final : private http::ServerStream {
 public:
  using Start = std::function<std::unique_ptr<http::StreamHandler>(http::ServerStream&)>;

  // `key` is one that the client may read. `on_ahead` is called only if the members say so, and
  // must not destroy the probe.
  RevisionProbe(const http::ServerStream& client, const Start& start, std::string_view key,
                int64_t revision, std::function<void()> on_ahead)
      : request_(post_for(client.request())), peer_(client.peer()), on_ahead_(std::move(on_ahead)) {
    request_.path = "/v3/kv/range";
    handler_ = start(*this);
    handler_->on_body(R"({"count_only":true,"key":")" + codec::base64_encode(key) +
                      R"(","revision":")" + std::to_string(revision) + "\"}");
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
    if (std::exchange(ended_, true)) return;
    if (response_.find("required revision is a future revision") != std::string::npos) on_ahead_();
  }
  void abort(http::ErrorCode) override { ended_ = true; }

  http::RequestHead request_;
  const env::PeerInfo peer_;
  const std::function<void()> on_ahead_;
  std::string response_;
  bool ended_ = false;
  std::unique_ptr<http::StreamHandler> handler_;
};

}  // namespace gatehouse::gateway
