// Poll: the answer to a wait: an event, or with stream=true events until the client goes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "common/http/exchange.h"
#include "etcd/v2keys/feeds.h"
#include "etcd/v2keys/request.h"
#include "etcd/v2keys/response.h"

namespace gatehouse::v2keys {

class Service;

class Poll final : public Waiter {
 public:
  // Of a reader that is slower than the events, so much is kept before it is cut off.
  static constexpr size_t kMaxUnsentBytes = size_t{4} << 20;

  // Both outlive it.
  Poll(Service& service, http::ServerStream& stream, const Request& request)
      : Waiter(request.path, request.recursive, request.stream ? kMaxUnsentBytes : 0),
        service_(service),
        stream_(stream),
        streams_(request.stream) {}
  ~Poll() override;

  // The store has nothing against the wait. Once.
  void begin(const Response& response, const rpc::CallOptions& watch);

 private:
  void on_event(std::string_view line) override;
  void on_feed_end(int64_t compacted) override;
  void send_head();

  Service& service_;
  http::ServerStream& stream_;
  const bool streams_;
  Response response_;
  bool head_sent_ = false;
};

}  // namespace gatehouse::v2keys
