// MemberRead: a read that a member answers, as part of a shared call (upstream/questions.h) or by
// itself (misses.h). It sends the response to the client, and finishes the call.
//
// Thread: the call's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "common/rpc/response_writer.h"
#include "proxy/api/read.h"
#include "proxy/mirror/decision.h"

namespace gatehouse::proxy::api {

class MemberRead final : private upstream::Questions::Waiter, private Misses::Waiter {
 public:
  class Owner {
   public:
    // Sends a member's RangeResponse to the client.
    virtual void hand_on(std::string_view response) = 0;
    // Whether a large response may bypass hand_on(), and be relayed as it arrives.
    virtual bool relays() const = 0;
    // A revocable read has to be decided again. Either no member is available, or the answer was
    // older than the decision's revision. Must destroy the MemberRead.
    virtual void on_revoked(bool available) = 0;

   protected:
    ~Owner() = default;
  };

  // Both outlive it. `decision` is kShare or kForward. `bypass` is its result in the metrics.
  MemberRead(const Read& read, Owner& owner, const mirror::Decision& decision, bool bypass);
  ~MemberRead() override;

  void on_can_send();

 private:
  void forward();
  void count(bool joined);
  void begin_response(int64_t revision, size_t size, bool truncated);

  // upstream::Questions::Waiter
  void on_answered(const upstream::Answer& answer) override;
  void on_alone() override { forward(); }

  // Misses::Waiter
  void on_metadata(const rpc::Metadata& metadata) override { initial_ = metadata; }
  void on_answer(const rpc::CallResult& result, std::string_view response) override;
  int64_t seen_revision() const override { return read_.reader.highest_seen(); }
  bool wait_for_ready() const override { return !read_.call.in_process() && !decision_.revocable; }
  std::optional<uint64_t> deadline_ms() const override { return read_.call.deadline_ms(); }
  bool accepts_large() const override { return owner_.relays(); }
  void on_relay(std::unique_ptr<MemberCall>&& call, std::string_view first_part) override;
  void on_shared(const Misses::SharedResponse& response) override;

  const Read& read_;
  Owner& owner_;
  const mirror::Decision decision_;
  const bool bypass_;
  bool joined_ = false;  // it shares the call of another read
  rpc::Metadata initial_;
  std::unique_ptr<rpc::ResponseWriter> writer_;
  std::unique_ptr<MemberCall> relayed_;
};

}  // namespace gatehouse::proxy::api
