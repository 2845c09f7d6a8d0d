// Relay: passes a member's large KV response on to the client in parts, at the client's pace.
//
// If the member fails halfway, the client must still get the real status, such as Unavailable,
// which it retries. grpc-go reports a truncated message as Internal whatever the status says. The
// relay therefore fills the rest of the message with unknown fields before it sends the error, and
// the client discards the message because the call has failed.
//
// Thread: the call's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/rpc/client.h"
#include "common/rpc/server.h"
#include "common/rpc/stall_timer.h"
#include "etcd/transcode/wire_walker.h"

namespace gatehouse::services {

class Relay final : private transcode::WireWalker::Visitor {
 public:
  // Takes over the call to the member, whose response has `size` bytes. Finishes `client`, whose
  // method must have a transcode::streamed_response_type().
  Relay(rpc::ServerCall& client, std::unique_ptr<rpc::ClientCall> member, size_t size,
        uint64_t stall_timeout_ms);

  // The owner forwards these callbacks of the two calls.
  void on_part(std::string_view bytes);
  void on_finish(const rpc::CallResult& result);
  void on_can_send();

 private:
  using Walker = transcode::WireWalker;

  void on_number(Walker::Field field, std::string_view encoded, uint64_t value) override;
  Walker::Content on_length(Walker::Field field, std::string_view encoded, size_t length) override;
  void on_bytes(std::string_view bytes, bool last) override;

  void flush();
  void fill_gaps();
  void end(const Status& status, const rpc::Metadata& trailing = {});

  rpc::ServerCall& client_;
  std::unique_ptr<rpc::ClientCall> member_;  // null once it has ended
  Walker walker_;
  size_t remaining_;  // to send
  std::string part_;
  std::optional<rpc::CallResult> failure_;
  std::vector<size_t> gaps_;  // that the failure has left
  rpc::StallTimer stall_;
};

}  // namespace gatehouse::services
