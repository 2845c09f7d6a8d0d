// RangeHandler: one call of KV.Range, as kv.h describes it. It gathers the facts for mirror/decision.h,
// takes the step that is decided, and repeats that until a mirror or a member has answered.
//
// Thread: the call's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/rpc/response_writer.h"
#include "etcd/range_query.h"
#include "proxy/api/kv.h"
#include "proxy/mirror/decision.h"

namespace gatehouse::proxy::api {

class RangeHandler : public rpc::ServerHandler,
                     private mirror::Reader::Waiter,
                     private Misses::Waiter,
                     private Authorizer::Waiter,
                     private ReadProofs::Waiter,
                     private env::PacedWork::Item {
 public:
  RangeHandler(rpc::ServerCall& call, const ReadSources& sources);
  ~RangeHandler() override { abandon(); }

  void on_message(std::string_view message) override { request_.assign(message); }

  void on_half_close() override;
  void on_can_send() override;
  void on_cancel(const Status&) override { abandon(); }

 protected:
  // Whether a mirror could answer what is asked.
  virtual bool can_answer() const { return true; }

  // Sends what is asked for, out of the tree, which is there until the end of the turn.
  virtual void answer_from(const mirror::Tree& tree, int64_t revision);
  virtual void ask_member(std::string_view request, bool bypass);

  // A member's RangeResponse.
  virtual void hand_on(std::string_view response) { call_.send(response); }

  // A member has accepted the forwarded read, and answered with `bytes`.
  void note_demand(size_t bytes);
  // The client gets `bytes` that no member has sent for it.
  void count_served(size_t bytes);

  rpc::ServerCall& call_;
  mirror::Reader& reader_;
  std::string request_;
  etcd::RangeQuery query_;  // views into request_
  mirror::Mirror* mirror_ = nullptr;

 private:
  static constexpr size_t kKeptBytes = 1024 * 1024;
  static constexpr size_t kCopiedBytes = size_t{32} * 1024;
  static constexpr size_t kFewKeys = 16;

  void abandon();
  void stream(rpc::ResponseWriter::Response response, const rpc::Metadata& trailing);
  bool authenticated() const { return permission_ != mirror::Permission::kAnonymous; }
  bool probed() const { return probed_revision_ != 0; }
  bool has_contents() const;
  bool rested(uint64_t now_ms) const;
  mirror::Check choose_check(uint64_t now_ms) const;
  mirror::Facts gather_facts();

  void proceed();
  void act();
  void authorize();
  void permit(PermittedAt at);
  bool may_show(const mirror::Tree& tree, int64_t revision);

  void answer_within_permission();
  void hold();
  uint64_t waited_ms() const { return (reader_.executor().now_us() - started_us_) / 1000; }
  bool is_impatient() const { return concurrent_ && !bounded_ && mirror_->automatic(); }

  // Authorizer::Waiter
  void on_authorized(const etcd::ResponseHeader& header) override;
  void on_stale_permission() override;

  // mirror::Reader::Waiter
  bool needs_contents() const override;
  void on_reached(const Status& status) override;

  void on_probed(int64_t revision);

  // ReadProofs::Waiter
  void on_proof(const ReadProofs::Outcome& outcome) override;
  void answer_as_proven();

  // env::PacedWork::Item
  void on_turn() override { proven_.revision != 0 ? answer_as_proven() : proceed(); }

  mirror::Forwarded why_unmirrored() const;
  mirror::Demand::Use use_of_a_mirror() const;
  void forward(mirror::Forwarded reason) { forward({mirror::Action::kForward, reason}); }
  void forward(const mirror::Decision& decision);
  bool must_await_turn(const mirror::Tree& tree);
  void answer();
  void send_answer(const mirror::Tree& tree, int64_t revision);

  // Misses::Waiter
  void on_metadata(const rpc::Metadata& metadata) override { before_answer_ = metadata; }
  void on_answer(const rpc::CallResult& result, std::string_view response) override;
  int64_t seen_revision() const override { return reader_.highest_seen(); }
  bool wait_for_ready() const override { return !call_.in_process() && !revocable_; }
  std::optional<uint64_t> deadline_ms() const override { return call_.deadline_ms(); }
  bool accepts_large() const override { return true; }
  void on_relay(std::unique_ptr<MemberCall>&& call, std::string_view first_part) override;
  void on_shared(const Misses::SharedResponse& response) override;
  void begin_member_response(std::string_view response, size_t size);

  Misses& misses_;
  Authorizer& authorizer_;
  ReadProofs& proofs_;
  ConcurrentReads& concurrent_reads_;
  std::optional<ConcurrentReads::Ticket> ticket_;  // of a linearizable read, until it is answered
  mirror::Permission permission_;
  const bool counted_;   // in the metrics and as demand for a mirror
  bool joined_ = false;  // it shares the call of another read
  PermittedAt permitted_;
  int64_t asked_at_ = 0;  // the mirror's revision when a member was asked for the permission
  uint64_t asked_ms_ = 0;
  uint64_t permitted_age_ms_ = 0;     // of an answer as of the permission's revision
  uint64_t max_age_ms_ = UINT64_MAX;  // the client's bound
  int64_t needed_ = 0;                // the least revision that the mirror must have
  int64_t as_of_ = 0;                 // the revision as of which the caller may read; 0: any
  uint64_t started_us_ = 0;           // 0: did not wait
  bool bounded_ = false;
  // Of a linearizable read.
  bool concurrent_ = false;
  mirror::Check check_ = mirror::Check::kNone;
  int64_t probed_revision_ = 0;
  ReadProofs::Outcome proven_;

  bool wait_failed_ = false;
  bool paced_ = false;  // it has waited for its turn
  std::optional<env::Timer> patience_;
  std::optional<bool> member_answered_;  // the last question of this read
  // Of a forwarded read.
  bool revocable_ = false;
  bool linearized_ = false;
  std::optional<mirror::Demand::Use> use_;
  rpc::Metadata before_answer_;
  std::unique_ptr<rpc::ResponseWriter> writer_;
  std::unique_ptr<MemberCall> relayed_;
};

}  // namespace gatehouse::proxy::api
