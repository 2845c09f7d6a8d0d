// Call: one call of a client on its way to the members, over one attempt or several.
//
// While it has no attempt, it is held: until the members have reported their histories, or during an
// outage (outage.h). A write is held only if no member can have received it. Before its first
// attempt, a client's call may also have to wait for its turn (call_queue.h). A Go client gets
// a held call back, so that it can try another proxy (hand_backs.h).
//
// A write that has been sent stays where it is. An early error would not stop it, and it could then
// take effect after its client's next write.
#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/client_memory.h"
#include "common/rpc/client.h"
#include "etcd/rpcs.h"
#include "proxy/upstream/retry.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::upstream {

class Endpoint;

class Call final : public rpc::ClientCall, private rpc::ClientHandler, private CallQueue::Entry {
 public:
  // What the client sent is kept, so that it can be sent again, up to this size: the default of
  // --max-send-bytes. Beyond it a call has one attempt.
  static constexpr size_t kMaxReplayBytes = size_t{10} << 20;

  // A held call takes this much optional client memory besides its messages and metadata. That
  // bounds the number and the size of held calls: one that finds no room does not wait.
  static constexpr size_t kHeldBytes = 2048;

  // A call gives up its place in the queue once its client has delayed the response by this much.
  static constexpr uint64_t kMaxPauseUs = 250'000;

  class Sender {
   public:
    // No member has received anything yet. Returns the call's deadline from here on. It may destroy
    // other calls that have had no attempt.
    virtual std::optional<uint64_t> before_first_attempt() = 0;

   protected:
    ~Sender() = default;
  };

  // As Upstream::start(). `sender` may be null, and must live until it has been called.
  Call(Upstream& upstream, std::string_view path, CallKind kind, rpc::CallOptions options,
       rpc::ClientHandler& handler, Sender* sender = nullptr);
  ~Call() override;

  void send(std::string_view message) override;
  bool can_send() const override {
    return attempt_ ? attempt_->can_send() : sent_bytes_ < kSendWindow;
  }
  void half_close() override;
  void want_message() override;

  // Executor::now_us() since which it has been waiting for a response that should be prompt.
  std::optional<uint64_t> waiting_since_us() const;
  // Any member could have served it, and its response is still open: it is not a call about this
  // very member, nor a read that has been answered.
  bool addresses_cluster() const;
  // Another member can still serve it.
  bool movable() const { return !changes_ && addresses_cluster(); }
  // Ends the attempt as a lost connection would. May destroy this call and others.
  void move_away(const Status& why);
  // Whether it should wait for a silent connection, because move_away() would fail it.
  bool needs_connection() const;
  // A held call checks in the next turn whether it can start.
  void wake() { held_->timer.arm(0); }

 private:
  friend class Endpoint;

  struct Held {
    explicit Held(Call& call);
    ~Held() { list.erase(entry); }

    std::list<Call*>& list;
    const std::list<Call*>::iterator entry;
    env::Timer timer;
    client_memory::OptionalHold memory;
    Status refusal;  // if not OK, the call is held only to fail in a later turn
  };

  struct Queued {
    Queued(Call& call, size_t bytes);
    ~Queued();

    env::Timer deadline;
    client_memory::Hold memory;
  };

  void on_turn() override;
  void on_initial_metadata(const rpc::Metadata& metadata) override;
  void on_message(std::string_view message) override;
  bool accepts_parts() const override { return handler_.accepts_parts(); }
  void on_part(std::string_view bytes, size_t remaining) override;
  void on_can_send() override { handler_.on_can_send(); }
  void on_finish(const rpc::CallResult& result) override;

  // Returns false if the call should not wait, or there is no room for it.
  bool hold();
  void on_hold_timer();
  size_t held_bytes() const;
  // Its client would repeat it, and that is safe.
  bool can_hand_back() const;
  uint64_t schedule_hand_back(bool connecting);
  // Reports an error, in the form that makes the client repeat the call if it is handed back.
  void report(rpc::CallResult result);
  // Fails the call in the next turn.
  void refuse(Status why);
  void dispatch();
  Result<Endpoint*> pick_first();
  queue::Demand demand() const;
  // These two return false if the call may not be sent, or not yet.
  bool enter_queue();
  bool take_turn(const queue::Stored& stored);
  // Holds a write until it cannot overtake an earlier one; see Endpoint::must_await_probe().
  void await_probe(Endpoint& endpoint);
  // The address of the client's connection. Empty for the proxy's own calls.
  std::string_view client() const;
  void on_request_known();
  void leave_queue(queue::Ending ending);
  void on_response_bytes(size_t bytes, bool more);
  void start_attempt(Endpoint& endpoint);
  void end_attempt(const rpc::CallResult* result);
  RetryFacts retry_facts() const;
  // Returns false if no further attempt has been started.
  bool retry(Retry way);
  void fail(rpc::CallResult result);
  // The same, if `response` is the first of a watch and may refuse a token that is only too new.
  bool retry_watch(std::string_view response);
  bool spend_retry();
  // Starts an attempt at another member; false if there is none.
  bool repeat(bool usable_only = false);
  void answered();
  bool is_keep_alive() const { return kind_.stream && path_.ends_with("/LeaseKeepAlive"); }
  bool is_established() const { return kind_.stream && responding_ && movable(); }

  Upstream& upstream_;
  const std::string_view path_;
  CallKind kind_;
  const etcd::Rpc* const rpc_;  // null for a method that etcd does not have
  const bool for_leader_;
  const bool changes_;  // a write, Lock or Campaign
  rpc::CallOptions options_;
  rpc::ClientHandler& handler_;
  Sender* sender_;  // until the first attempt

  Endpoint* endpoint_ = nullptr;  // lives as long as it has calls
  std::unique_ptr<rpc::ClientCall> attempt_;
  std::unique_ptr<Held> held_;
  std::optional<uint64_t> hand_back_ms_;  // set when it is first held, if it can be handed back
  std::unique_ptr<Queued> queued_;
  enum class Turn : uint8_t {
    kAwaitsRequest,  // which shows what the call asks of the members
    kNeeded,
    kTaken,  // or the call is exempt
  };
  Turn turn_ = Turn::kTaken;
  bool urgent_ = false;     // it uses the endpoint's bypass if there is one
  bool for_cache_ = false;  // it loads, feeds or confirms a mirror
  size_t response_bytes_ = 0;
  uint64_t stored_bytes_ = 0;    // that the brake counts as in flight
  bool stored_ = false;          // the response says so
  bool on_bypass_ = false;       // of the attempt
  uint64_t pause_began_us_ = 0;  // while the client has not asked for more of the response
  uint64_t paused_us_ = 0;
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
  rpc::Executed executed_before_ = rpc::Executed::kNo;  // by the attempts that have ended

  // Until the client has seen something of the answer:
  bool repeatable_ = true;
  bool headers_passed_ = false;  // from then on, only a refused token repeats it
  bool half_closed_ = false;
  std::vector<std::string> sent_;
  size_t sent_bytes_ = 0;
};

}  // namespace gatehouse::upstream
