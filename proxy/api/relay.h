// Relay: passes a member's large KV response on to the client in parts, at the client's pace.
//
// If the member fails halfway, the message stays truncated and the error status follows. It is
// never padded, because some clients, such as jetcd, use a message before they see its status.
//
// grpc-go reports a truncated message as Internal, which etcd's client does not retry. The relay
// therefore first tries to resume a Range: it repeats the request at the revision of the response
// and continues where it stopped (range_splicer.h). If that fails, as after a restart that voids the
// token, the client is invited to repeat the call (retry_pushback.h).
//
// Thread: the call's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/rpc/client.h"
#include "common/rpc/server.h"
#include "proxy/api/range_splicer.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::proxy::api {

class Relay final : private rpc::ClientHandler {
 public:
  // For one response. The pauses between them add up to 4.2 s, which outlasts an election.
  static constexpr uint64_t kMaxResumeAttempts = 8;
  static constexpr uint64_t kBackoffStepMs = 150;

  // A Range as it was sent to the member.
  struct RangeCall {
    upstream::Upstream* upstream;  // outlives the relay
    rpc::Metadata metadata;
    std::string request;
  };

  // Takes over the call to the member, whose response has `size` bytes, and finishes `client`.
  // Without `range`, the response is not resumed.
  Relay(rpc::ServerCall& client, std::unique_ptr<rpc::ClientCall> member, size_t size,
        std::optional<RangeCall> range);

  // The owner forwards these callbacks of the two calls.
  void on_part(std::string_view bytes);
  void on_finish(const rpc::CallResult& result) override;
  void on_can_send() override;

 private:
  // rpc::ClientHandler, for repeated requests
  bool accepts_parts() const override { return true; }
  void on_message(std::string_view message) override { on_part(message, 0); }
  void on_part(std::string_view bytes, size_t remaining) override;

  bool may_resume(const rpc::CallResult& result) const;
  void resume();
  void end(const Status& status, const rpc::Metadata& trailing = {});

  rpc::ServerCall& client_;
  std::unique_ptr<rpc::ClientCall> member_;  // null between attempts and at the end
  size_t remaining_;                         // to send
  const std::optional<RangeCall> range_;
  RangeSplicer splicer_;
  uint64_t attempts_ = 0;
  bool responding_ = true;   // the current call has delivered a part
  bool resume_due_ = false;  // an attempt waits for the client to read
  rpc::CallResult failure_;  // that last interrupted the response
  env::Timer backoff_;
};

}  // namespace gatehouse::proxy::api
