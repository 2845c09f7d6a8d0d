// RangeHandler: one call of KV.Range, as kv.h describes it. It gathers the facts for mirror/decision.h,
// enters the phase that is decided, and repeats that until a mirror or a member has answered.
//
// A phase is an object that waits for one thing. Replacing it cancels the wait.
//
// Thread: the call's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <variant>

#include "common/rpc/response_writer.h"
#include "proxy/api/member_read.h"
#include "proxy/api/read.h"
#include "proxy/api/read_proof.h"
#include "proxy/mirror/decision.h"

namespace gatehouse::proxy::api {

class RangeHandler : public rpc::ServerHandler, private MemberRead::Owner {
 public:
  RangeHandler(rpc::ServerCall& call, const ReadSources& sources);

  void on_message(std::string_view message) override { read_.request.assign(message); }
  void on_half_close() override;
  void on_can_send() override;
  void on_cancel(const Status&) override { phase_.emplace<Idle>(); }

 protected:
  const Read& read() const { return read_; }

  // Whether a mirror could answer what is asked.
  virtual bool can_answer() const { return true; }
  // Sends what is asked for, out of the tree, which is there until the end of the turn.
  virtual void answer_from(mirror::Mirror& mirror, const mirror::Tree& tree,
                           const etcd::ResponseHeader& header);
  virtual void ask_member(const mirror::Decision& decision, bool bypass);

 private:
  // The request is incomplete, is being decided, or has been answered.
  struct Idle {};

  // A member is asked whether the client may read the range.
  class Authorizing final : private Authorizer::Waiter {
   public:
    Authorizing(RangeHandler& handler, const mirror::Mirror& mirror);
    ~Authorizing() override { handler_.read_.authorizer.cancel(*this); }

   private:
    void on_authorized(const etcd::ResponseHeader& header) override;
    void on_stale_permission() override;

    RangeHandler& handler_;
    const uint64_t asked_ms_;
  };

  // The mirror lacks a revision that the client has seen.
  class CatchingUp final : private mirror::Reader::Waiter {
   public:
    CatchingUp(RangeHandler& handler, mirror::Mirror& mirror, int64_t revision);
    ~CatchingUp() override { handler_.read_.reader.cancel(*this); }

   private:
    void on_reached(const Status& status) override;

    RangeHandler& handler_;
  };

  // Other lists have used up this turn of the loop.
  class AwaitingTurn final : public env::PacedWork::Item {
   public:
    explicit AwaitingTurn(RangeHandler& handler) : handler_(handler) {}

   private:
    void on_turn() override { handler_.act(); }

    RangeHandler& handler_;
  };

  using Phase = std::variant<Idle, Authorizing, CatchingUp, ReadProof, AwaitingTurn, MemberRead,
                             rpc::ResponseWriter>;

  // Returns false if it has finished the call.
  bool parse_request();

  mirror::Facts gather_facts(mirror::Mirror* mirror);
  void gather_for_proof(mirror::Mirror& mirror, mirror::Facts& facts);
  void gather_for_permission(mirror::Mirror& mirror, mirror::Facts& facts);
  void permit(PermittedAt at);

  // Ends the current phase, and enters the next.
  void act();
  void forward(const mirror::Decision& decision, bool mirrored);
  void serve(mirror::Mirror& mirror, int64_t revision);
  bool must_await_turn(const mirror::Tree& tree);
  void send_answer(mirror::Mirror& mirror, const mirror::Tree& tree,
                   const etcd::ResponseHeader& header, uint64_t age_ms, bool old);

  // MemberRead::Owner
  void hand_on(std::string_view response) override { read_.call.send(response); }
  bool relays() const override { return true; }
  void on_revoked(bool available) override;

  Read read_;
  // What earlier phases have found.
  mirror::Permission permission_;
  PermittedAt permitted_;
  int64_t asked_revision_ = 0;   // see mirror::Revisions
  int64_t needed_revision_ = 0;  // likewise
  ReadProof::Outcome outcome_;
  std::optional<bool> member_answered_;  // the last question of this read
  bool wait_failed_ = false;
  bool had_turn_ = false;
  uint64_t started_us_ = 0;  // when it began to wait; 0 if it has not
  Phase phase_;
};

}  // namespace gatehouse::proxy::api
