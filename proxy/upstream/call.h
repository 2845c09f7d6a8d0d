// Call: one call of a client on its way to the members, over one attempt or several.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/rpc/client.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::upstream {

class Endpoint;

class Call final : public rpc::ClientCall, private rpc::ClientHandler {
 public:
  // What the client sent is kept, so that it can be sent again, up to this size: a request of the
  // largest size a member takes by default. Beyond it a call has one attempt.
  static constexpr size_t kMaxReplayBytes = 2 * 1024 * 1024;

  // `first` is picked; `for_leader` is for the next, if there are any.
  Call(Upstream& upstream, Endpoint& first, std::string_view path, CallKind kind, bool for_leader,
       rpc::CallOptions options, rpc::ClientHandler& handler);
  ~Call() override;

  void send(std::string_view message) override;
  bool can_send() const override { return attempt_->can_send(); }
  void half_close() override;
  void want_message() override;

  // Executor::now_us() since which it has been waiting for a response that should be prompt.
  std::optional<uint64_t> waiting_since_us() const;
  // Whether another member could serve it: not a call about this very member, nor a read whose
  // response has begun.
  bool movable() const;
  // Ends the attempt as a lost connection would. May destroy this call and others.
  void move_away(const Status& why);

 private:
  friend class Endpoint;

  void on_initial_metadata(const rpc::Metadata& metadata) override;
  void on_message(std::string_view message) override;
  bool accepts_parts() const override { return handler_.accepts_parts(); }
  void on_part(std::string_view bytes, size_t remaining) override;
  void on_can_send() override { handler_.on_can_send(); }
  void on_finish(const rpc::CallResult& result) override;

  void start_attempt(Endpoint& endpoint);
  void end_attempt(const rpc::CallResult* result);
  // Whether an endpoint besides the last attempt's is not known to be a learner.
  bool other_endpoint_may_vote() const;
  bool may_repeat(const rpc::CallResult& result) const;
  bool spend_retry();
  // Starts an attempt at another member; false if there is none.
  bool repeat();
  void answered();
  bool is_write() const { return !kind_.stream && kind_.repeat == Repeat::kNever; }

  Upstream& upstream_;
  const std::string_view path_;
  const CallKind kind_;
  const bool for_leader_;
  const rpc::CallOptions options_;
  rpc::ClientHandler& handler_;

  Endpoint* endpoint_ = nullptr;  // lives as long as it has calls
  std::unique_ptr<rpc::ClientCall> attempt_;
  size_t slot_ = 0;  // in the endpoint's list
  uint64_t started_us_ = 0;
  uint64_t term_ = 0;                      // the endpoint's when the attempt started; 0: unknown
  bool paused_ = false;                    // the handler has not asked for the next part yet
  std::optional<uint64_t> first_part_us_;  // from then on, the client sets the pace
  // Of a keep-alive stream, where every request has a response.
  size_t unanswered_ = 0;
  uint64_t progress_us_ = 0;
  bool responding_ = false;             // a message has arrived
  std::vector<const Endpoint*> tried_;  // filled from the second attempt on

  // Until the client has seen something of the answer:
  bool repeatable_ = true;
  bool half_closed_ = false;
  std::vector<std::string> sent_;
  size_t sent_bytes_ = 0;
};

}  // namespace gatehouse::upstream
