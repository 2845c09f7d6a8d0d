// Pipeline: keeps several calls in flight, and passes on their results in the order of the requests.
//
// The requests must be idempotent and independent of each other. The caller bounds their size.
// Destroying the pipeline cancels the calls in flight.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <utility>

#include "ctl/client/rpc.h"

namespace gatehouse::ctl {

template <typename Request, typename Response>
class Pipeline {
 public:
  static constexpr size_t kMaxCalls = 16;
  // A larger response is requested again when its turn comes, so only one of them is in memory.
  static constexpr size_t kMaxResponseBytes = size_t{2} << 20;

  // Runs in a later add() or in drain(), which returns its error. Must not use the pipeline.
  using Done = std::function<Status(const Status&, const Response&)>;

  Pipeline(Client& client, Method<Request, Response> method) : client_(client), method_(method) {}

  Status add(Request request, Done done) {
    if (calls_.size() == kMaxCalls) GATEHOUSE_RETURN_IF_ERROR(finish_oldest());
    std::unique_ptr<Stream> stream;
    if (!serial_) stream = client_.start(method_.path, request, kMaxResponseBytes);
    calls_.push_back({std::move(request), std::move(done), std::move(stream)});
    return {};
  }

  Status drain() {
    while (!calls_.empty()) GATEHOUSE_RETURN_IF_ERROR(finish_oldest());
    return {};
  }

 private:
  struct Pending {
    Request request;
    Done done;
    std::unique_ptr<Stream> stream;  // null: it is sent when its turn comes
  };

  Status finish_oldest() {
    const Pending call = std::move(calls_.front());
    calls_.pop_front();
    Response response;
    if (call.stream) {
      const bool answered = call.stream->read(&response);
      Status status = call.stream->finish();
      if (status.ok() && !answered) status = internal_error("the server sent no valid response");
      if (status.code() == StatusCode::kDeadlineExceeded && !calls_.empty()) {
        // A proxy forwards only whole responses, so it is silent while they share a slow link.
        serial_ = true;
        for (Pending& later : calls_) later.stream.reset();
      } else if (!is_stale_token(status.message()) && status.code() != StatusCode::kUnavailable &&
                 status.code() != StatusCode::kResourceExhausted) {
        return call.done(status, response);
      }
    }
    const Status status = client_.call(method_, call.request, &response, Wait::kUntilSilent);
    return call.done(status, response);
  }

  Client& client_;
  const Method<Request, Response> method_;
  std::deque<Pending> calls_;
  bool serial_ = false;
};

}  // namespace gatehouse::ctl
