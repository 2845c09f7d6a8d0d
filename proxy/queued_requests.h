// An HTTP/1 client gives up a request by closing its connection. The server sees only that the
// client's direction has ended, and normally still answers. A request that waits in the queue must
// be dropped instead: it could take effect long after its client has tried again.
//
// Thread: the stream's.
#pragma once

#include <memory>

#include "common/web/stream_decorator.h"
#include "etcd/usage/forwarded.h"
#include "proxy/upstream/call_queue.h"

namespace gatehouse::proxy {

class QueuedRequest final : public web::StreamDecorator {
 public:
  // `queue` must outlive the handler.
  static std::unique_ptr<http::StreamHandler> start(http::ServerStream& stream,
                                                    const upstream::CallQueue& queue,
                                                    const web::StartHandler& start) {
    if (stream.http_major() != 1) return start(stream);
    return std::unique_ptr<http::StreamHandler>(new QueuedRequest(stream, queue, start));
  }

  ~QueuedRequest() override { destroy_handler(); }

  bool waits_for_others() const override {
    return StreamDecorator::waits_for_others() || queue_.holds(usage::client_name(peer().address));
  }

 private:
  QueuedRequest(http::ServerStream& stream, const upstream::CallQueue& queue,
                const web::StartHandler& start)
      : StreamDecorator(stream), queue_(queue) {
    start_handler(start);
  }

  const upstream::CallQueue& queue_;
};

}  // namespace gatehouse::proxy
