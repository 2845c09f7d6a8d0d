// One call on the client, between a handler and an HTTP stream. What Subchannel::start makes.
//
//   kWaiting ----> kOpen ----> kOver       (any state may go to kOver)
//
// In kWaiting what the caller sends is kept, for no connection has taken the call yet.
//
// For CallOptions::max_silence_ms, a call makes progress while its request leaves, its response
// arrives, or its handler has not read what has arrived. It also outlasts that limit while it is
// queued behind other calls' data.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/status.h"
#include "common/env/executor.h"
#include "common/http/exchange.h"
#include "common/rpc/client.h"
#include "common/rpc/inbound.h"

namespace gatehouse::rpc {

class CallList;

class HttpCall final : public ClientCall,
                       private http::ClientStreamHandler,
                       private Inbound::Sink,
                       private env::TurnEndHook {
 public:
  // Who started the call, and knows it while it is not over.
  class Owner {
   public:
    // The call waits or is open no more. It may be in the middle of its destructor.
    virtual void on_call_over(HttpCall& call) = 0;
    // Where a call that waits would go, for error texts.
    virtual std::string waiting_for() const = 0;
    // The owner is being destroyed: what a call has to tell must wait for a later turn.
    virtual bool going() const = 0;
    // See httpio::ClientConnection::uploading().
    virtual bool uploading() const = 0;

    // Whether a response that has been due for `waited_ms` may be queued behind other data. In the
    // second half of that time, data was in transit, and no call made a round trip.
    bool congested(uint64_t waited_ms, uint64_t now_ms) const;
    uint64_t bulk_received_ms() const { return bulk_received_ms_; }
    // The calls report what they receive.
    void note_answer(uint64_t opened_ms);
    void note_body(size_t bytes, uint64_t now_ms);

   protected:
    ~Owner() = default;

   private:
    uint64_t bulk_received_ms_ = 0;
    uint64_t answered_call_ms_ = 0;  // when the newest of the answered calls was opened
  };

  HttpCall(env::Executor& executor, Owner& owner, const CallOptions& options,
           ClientHandler& handler);
  ~HttpCall() override;

  // The stream that `head` was opened on with stream_handler(). Sends what was kept. A call on a
  // bypass says nothing about the congestion that it avoids.
  void opened(http::ClientStream& stream, bool on_bypass);
  http::ClientStreamHandler& stream_handler() { return *this; }

  // Keeps what it takes to open later; gives up after max_wait_ms.
  void wait(std::string_view path, const Metadata& metadata, uint64_t max_wait_ms);
  const std::string& path() const { return kept_->path; }
  const Metadata& metadata() const { return kept_->metadata; }

  std::optional<uint64_t> deadline_ms() const { return deadline_ms_; }

  // Ends a call that never left, in a later turn.
  void fail_unsent(Status status);

  // ClientCall
  void send(std::string_view message) override;
  bool can_send() const override;
  void half_close() override;
  void want_message() override;

  // The owner's list of calls that wait, or of those that are open.
  CallList* list = nullptr;
  HttpCall* previous = nullptr;
  HttpCall* next = nullptr;

 private:
  enum class State : uint8_t { kWaiting, kOpen, kOver };

  struct Kept {
    std::string path;
    Metadata metadata;
    std::string body;
    bool half_closed = false;
  };

  // http::ClientStreamHandler
  void on_head(int status, const http::Headers& headers) override;
  void on_body(std::string_view bytes) override;
  void on_end(const http::Headers& trailers) override;
  void on_writable() override;
  void on_abort(const http::Abort& abort) override;
  // Inbound::Sink
  bool on_inbound(std::string_view message) override;
  bool on_inbound_part(std::string_view bytes, size_t remaining) override;
  // env::TurnEndHook
  void on_turn_end() override;

  void arm(uint64_t when_ms);
  void arm_while_open();
  void on_timer();
  bool check_silence();
  void pump(std::string_view bytes);
  void widen_window();
  void grow_window();
  // The call may receive its only message in parts. A stream begins with a short message.
  bool bulk() const { return accepts_parts_ && !received_; }
  void finish_when_drained();
  // Gives the stream up and ends the call; must be the last thing a callback does.
  void fail(Status status);
  void leave_owner();
  void end(CallResult result);
  void end_later(CallResult result);

  env::Executor& executor_;
  Owner* owner_;  // null once over
  ClientHandler& handler_;
  State state_ = State::kWaiting;
  bool ended_ = false;    // END_STREAM came
  bool blocked_ = false;  // the caller may be waiting for on_can_send
  const bool accepts_parts_;
  const bool permanent_;
  bool on_bypass_ = false;
  bool received_ = false;               // a whole message
  bool in_parts_ = false;               // a message is incomplete
  bool counted_ = false;                // among the bulk calls with a wide window
  client_memory::OptionalHold window_;  // if it was widened for parts
  // A window cannot be taken back, so one that has grown counts until the call ends.
  client_memory::StandingHold grown_window_;
  size_t window_bytes_ = 0;    // 0 until it is widened
  size_t consumed_bytes_ = 0;  // since measured_ms_
  uint64_t measured_ms_ = 0;
  http::ClientStream* stream_ = nullptr;
  std::optional<uint64_t> deadline_ms_;
  const uint64_t max_silence_ms_;
  const bool cancels_promptly_;
  uint64_t opened_ms_ = 0;
  uint64_t progress_ms_;
  size_t unsent_bytes_ = 0;  // at the last check for silence
  Inbound inbound_;
  env::Timer timer_;  // deadline; or, once over, the turn in which to tell
  std::unique_ptr<Kept> kept_;
  std::optional<Status>
      status_;  // of trailers that came, while messages are still to be handed out
  Metadata trailing_;
  std::unique_ptr<CallResult> result_;  // of end_later, until told
  bool* gone_ = nullptr;                // set when this is destroyed within pump()
};

}  // namespace gatehouse::rpc
