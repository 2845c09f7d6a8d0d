// An HTTP/1 client gives up a request by closing its connection. The server sees only that the
// client's direction has ended, and normally still answers. A request that waits in the queue must
// be dropped instead: it could take effect long after its client has tried again.
//
// Thread: the stream's.
#pragma once

#include <cstdint>
#include <memory>

#include "common/web/stream_decorator.h"
#include "etcd/usage/forwarded.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::proxy {

class QueuedRequest final : public web::StreamDecorator {
 public:
  // `members` must outlive the handler.
  static std::unique_ptr<http::StreamHandler> start(http::ServerStream& stream,
                                                    upstream::Upstream& members,
                                                    const web::StartHandler& start) {
    if (stream.http_major() != 1) return start(stream);
    return std::unique_ptr<http::StreamHandler>(new QueuedRequest(stream, members, start));
  }

  ~QueuedRequest() override { destroy_handler(); }

  // The server asks this once, when the client's direction ends. A request of several steps can reach
  // the queue later, so it is watched from then on.
  bool waits_for_others() const override {
    timer_.arm(kPollMs);
    return StreamDecorator::waits_for_others() || is_held();
  }

  void on_abort(const http::Abort& why) override {
    timer_.cancel();
    StreamDecorator::on_abort(why);
  }

 private:
  static constexpr uint64_t kPollMs = 20;

  QueuedRequest(http::ServerStream& stream, upstream::Upstream& members,
                const web::StartHandler& start)
      : StreamDecorator(stream), members_(members) {
    start_handler(start);
  }

  bool is_held() const { return members_.queue().holds(usage::client_name(peer().address)); }
  void poll() { is_held() ? abort(http::ErrorCode::kCancel) : timer_.arm(kPollMs); }

  upstream::Upstream& members_;
  mutable env::Timer timer_{members_.executor(), [this] { poll(); }};
};

}  // namespace gatehouse::proxy
