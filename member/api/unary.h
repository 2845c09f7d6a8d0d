// Unary: the frame of a unary method that works on bytes and answers later.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/check.h"
#include "common/env/lifetime.h"
#include "common/rpc/response_writer.h"
#include "common/rpc/server.h"
#include "common/rpc/typed.h"
#include "etcd/errors.h"
#include "member/api/context.h"
#include "member/api/kv_response.h"
#include "member/api/pin_limit.h"
#include "member/apply/outcome.h"
#include "member/auth/password.h"

namespace gatehouse::api {

class Unary : public rpc::ServerHandler, private RequestLog::Finishing {
 public:
  Unary(rpc::ServerCall& call, Context& context) : call_(call), context_(context) {}

  // What the caller needs before run(); set by add_method().
  void require(Access access) { access_ = access; }

  void on_message(std::string_view message) final;
  void on_half_close() final;
  Status too_late() const final {
    return proposal_ != 0 ? etcd::errors::kTimedOut.status() : rpc::ServerHandler::too_late();
  }
  void on_can_send() final { write(); }
  void on_cancel(const Status&) final { abandon(); }
  ~Unary() override { abandon(); }

 protected:
  // The request is whole, in request().
  virtual void run() = 0;

  const std::string& request() const { return request_; }
  // False when the request is no such message: the call has then failed.
  bool parse_or_fail(google::protobuf::MessageLite& message) {
    if (rpc::parse_message(request_, message).ok()) return true;
    fail(etcd::errors::kUndecodable.status());
    return false;
  }
  // It has a secret.
  void wipe_request() { auth::wipe(request_); }
  rpc::ServerCall& call() { return call_; }
  Context& context() { return context_; }

  void fail(const Status& status) { finish(for_client(status)); }
  // The header and the fields after it.
  void answer(int64_t revision, std::string_view fields) {
    respond(context_.header.response(revision, fields));
  }
  void respond(std::string_view response) {
    response_bytes_ = response.size();
    call_.send(response);
    finish(Status());
  }
  void respond(std::vector<std::string>&& pieces, size_t bytes) {
    response_bytes_ = bytes;
    call_.send_pieces(std::move(pieces));
    finish(Status());
  }
  // Like answer(), for a successful Put, DeleteRange or Txn. Carries out its pending reads.
  void answer_kv(apply::Outcome outcome, bool is_txn);
  // The pending reads of `fields` have been sized, and the response is about to be sent.
  virtual void on_planned(std::string_view /*fields*/, const KvResponse& /*response*/) {}
  // Sends a KV response, a large one at the client's pace.
  void stream(int64_t revision, std::unique_ptr<KvResponse> fields);
  // False if the request may build a response of this cost now (response_cost.h). Otherwise it has
  // failed, or `resume` is called once the memory is reserved. Users take turns after identify().
  bool wait_for_memory(size_t cost, UniqueFunction<void()> resume);
  size_t response_bytes() const { return response_bytes_; }
  // For the log, when it was slow.
  RequestStats stats() const override { return {}; }

  // Finds out who calls, as whom what follows is done.
  Status identify() {
    Result<Identity> who = context_.callers.identify(call_);
    if (!who.ok()) return who.status();
    caller_ = *std::move(who);
    return Status();
  }
  const Identity& caller() const { return caller_; }
  // Users and roles are what they were when the caller was identified, and nothing was read since
  // that the caller might not see any more.
  Status check_still_current() const {
    const bool current =
        caller_.revision == 0 || caller_.revision == context_.callers.users().revision();
    return current ? Status() : etcd::errors::kOldAuthRevision.status();
  }

  // Proposes in the caller's name; the outcome is the answer.
  void propose(apply::Kind kind, std::string_view body) {
    const Status identified = identify();
    if (!identified.ok()) return fail(identified);
    propose_as(caller_, kind, body);
  }
  // The same for request(). Large writes take turns, because every member holds each of them until
  // it is applied. `extra_bytes` is what applying takes beyond the request's size.
  void propose_write(apply::Kind kind, size_t extra_bytes);
  void propose_as(const Identity& who, apply::Kind kind, std::string_view body) {
    apply::Request request;
    request.kind = kind;
    request.username = who.name;
    request.auth_revision = who.revision;
    request.body = body;
    proposed_ = true;
    if (write_turn_ != nullptr) return propose_in_turn(request);
    auto done = [this](apply::Outcome outcome) {
      proposal_ = 0;
      on_outcome(std::move(outcome));
    };
    proposal_ = context_.lane.propose(request, done, call_.deadline_ms());
  }
  virtual void on_outcome(apply::Outcome outcome) {
    if (!outcome.status.ok()) return fail(outcome.status);
    answer(outcome.revision, outcome.fields);
  }

  // on_readable() once the store may be read linearizably, which may be now.
  void read_index() {
    if (context_.lane.readable_now()) return on_readable();
    read_ = context_.lane.read_index([this](const Status& status) {
      read_ = 0;
      if (status.ok()) return on_readable();
      on_unreadable();
      fail(status);
    });
  }
  virtual void on_readable() {}
  virtual void on_unreadable() {}  // before it fails

  // Guards callbacks that may run after this call has ended.
  env::Lifetime& lifetime() { return lifetime_; }
  // Work that takes long, whose end this call may not live to see; then `then` here if it does.
  void run_in_background(std::function<void()> work, std::function<void()> then) {
    context_.background.run(
        context_.lane.executor(), std::move(work),
        // The work uses the memory even if the call is canceled.
        lifetime_.guard([then = std::move(then), memory = memory_] { then(); }));
  }
  // The same for a read that has missed the page cache. It is skipped if the call ends first.
  void read_from_disk(std::function<void()> read, std::function<void()> then) {
    read_on(context_.disk_reads, std::move(read), std::move(then));
  }
  // The same for a read of many keys, which must not make short reads wait for a thread.
  void list_from_disk(std::function<void()> read, std::function<void()> then) {
    read_on(context_.disk_lists, std::move(read), std::move(then));
  }
  // The same for a long read. It is repeated by list_from_disk() if it misses, so that the
  // background pool stays free for other clients.
  void read_in_background(std::function<void()> read, std::function<void()> then);

 private:
  void read_on(env::BackgroundPool& pool, std::function<void()> read, std::function<void()> then);

  // A response that is being planned in the background.
  struct Plan {
    apply::Outcome outcome;
    std::atomic<bool> canceled = false;
    std::optional<Result<std::unique_ptr<KvResponse>>> response;
  };
  // Exists while a response keeps a view of the store.
  struct Reading {
    explicit Reading(Unary& call) : timer(call.call_.executor(), [&call] { call.check_pin(); }) {
      timer.arm(PinLimit::kCheckMs);
    }
    ~Reading() {
      if (plan != nullptr) plan->canceled = true;
    }

    env::Timer timer;
    std::shared_ptr<Plan> plan;
    KvResponse* response = nullptr;  // once planned; owned by writer_
    std::optional<PinLimit> pin;     // once the view cannot be refreshed
    bool loading = false;            // the response waits for the disk
  };

  struct WriteTurn {
    std::shared_ptr<rpc::MemoryBudget> budget;
    std::shared_ptr<rpc::MemoryBudget::Reservation> reservation;
    Unary* call;  // null once it is canceled
  };

  void propose_in_turn(const apply::Request& request);
  Status for_client(const Status& status) const;
  void check_pin();
  void write();
  void load_if_waiting();
  const std::string& remote() const final { return call_.peer().address; }
  void finish(const Status& status) {
    reading_.reset();
    context_.request_log.begin_finish(*this);
    call_.finish(status);
    context_.request_log.end_finish();
  }
  void abandon() {
    lifetime_.cancel();
    reading_.reset();
    writer_.reset();
    memory_.reset();
    if (write_turn_ != nullptr) {
      // The proposal goes on, and keeps its reservation until its outcome.
      std::exchange(write_turn_, nullptr)->call = nullptr;
      proposal_ = 0;
    }
    if (proposal_ != 0) context_.lane.cancel(std::exchange(proposal_, 0));
    if (read_ != 0) context_.lane.cancel_read(std::exchange(read_, 0));
  }

  rpc::ServerCall& call_;
  Context& context_;
  std::string request_;
  Access access_ = Access::kAdmin;
  bool too_large_ = false;
  bool proposed_ = false;
  int64_t applied_revision_ = 0;  // of a write whose response still has to be read
  Identity caller_;
  uint64_t proposal_ = 0;
  uint64_t read_ = 0;
  size_t response_bytes_ = 0;
  env::Lifetime lifetime_;
  std::shared_ptr<rpc::MemoryBudget::Reservation> memory_;
  std::shared_ptr<WriteTurn> write_turn_;
  std::unique_ptr<rpc::ResponseWriter> writer_;
  std::unique_ptr<Reading> reading_;
};

template <typename Handler>
concept EnforcesAccess = requires(Handler& handler) {
  handler.require(Access::kAdmin);
};

// Registers a handler class whose constructor takes (ServerCall&, Context&). The permission in
// etcd/rpcs.cc is passed to its require(); a class without one checks the keys of each request.
template <typename Handler>
void add_method(rpc::Server& server, Context& context, std::string service, std::string name,
                rpc::MethodKind kind = rpc::MethodKind::kUnary) {
  rpc::Method method{std::move(service), std::move(name), kind};
  const Access access = access_of(method);
  CHECK_MSG(EnforcesAccess<Handler> || access == Access::kOpen,
            "the handler ignores its permission");
  server.add(std::move(method),
             [=, &context](rpc::ServerCall& call) -> std::unique_ptr<rpc::ServerHandler> {
               auto handler = std::make_unique<Handler>(call, context);
               if constexpr (EnforcesAccess<Handler>) handler->require(access);
               return handler;
             });
}

}  // namespace gatehouse::api
