// Lease: granted, revoked and kept alive.
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/env/lifetime.h"
#include "etcd/errors.h"
#include "etcd/fields.h"
#include "member/api/services.h"
#include "member/api/unary.h"
#include "member/apply/permissions.h"
#include "member/replica/lease_renewal.h"
#include "proto/rpc.pb.h"

namespace gatehouse::api {

namespace {

constexpr const char* kLeaseService = "etcdserverpb.Lease";

// Only a leader knows how long leases live; other members ask it. While this one has just been
// elected, who asks waits, as in etcd, for as long as a request may.
class LeaderWait {
 public:
  LeaderWait(Context& context, std::function<void()> again)
      : context_(context), timer_(context.lane.executor(), std::move(again)) {}

  // True: `again` will be called. False: it has waited long enough.
  bool wait() {
    const uint64_t now = context_.lane.executor().now_ms();
    if (deadline_ms_ == 0) deadline_ms_ = now + context_.lane.timeout_ms();
    if (now >= deadline_ms_) return false;
    timer_.arm(kLookMs);
    return true;
  }
  void done() {
    deadline_ms_ = 0;
    timer_.cancel();
  }

 private:
  static constexpr uint64_t kLookMs = 20;

  Context& context_;
  uint64_t deadline_ms_ = 0;
  env::Timer timer_;
};

class LeaseGrant final : public Unary {
 public:
  using Unary::Unary;

 private:
  void run() override {
    etcdserverpb::LeaseGrantRequest message;
    if (!parse_or_fail(message)) return;
    if (message.id() != 0) return propose(apply::Kind::kLeaseGrant, request());
    message.set_id(context().lane.next_lease_id());
    propose(apply::Kind::kLeaseGrant, message.SerializeAsString());
  }
};

class LeaseRevoke final : public Unary {
 public:
  using Unary::Unary;

 private:
  void run() override {
    etcdserverpb::LeaseRevokeRequest message;
    if (!parse_or_fail(message)) return;
    propose(apply::Kind::kLeaseRevoke, request());
  }
};

// All of them, by the caller.
template <typename Keys>
Status check_readable(const Context& context, const Identity& caller, const Keys& keys) {
  const auth::Store& users = context.callers.users();
  if (users.check_admin(caller.caller()).ok()) return Status();
  for (const std::string& key : keys) {
    GATEHOUSE_RETURN_IF_ERROR(users.check_read(caller.caller(), key, {}));
  }
  return Status();
}

class LeaseTimeToLive final : public Unary {
 public:
  LeaseTimeToLive(rpc::ServerCall& call, Context& context)
      : Unary(call, context), wait_(context, [this] { look(); }) {}

 private:
  void run() override {
    if (!parse_or_fail(message_)) return;
    // As of everything acknowledged before.
    read_index();
  }
  void on_readable() override { look(); }

  // The keys are copied several times, here and on the leader.
  size_t keys_cost() {
    constexpr size_t kBytesPerKey = 1024;
    const size_t enough = client_memory::budget_bytes() / kBytesPerKey + 1;
    return message_.keys() ? context().lessor.count_keys(message_.id(), enough) * kBytesPerKey : 0;
  }

  void look() {
    if (wait_for_memory(keys_cost(), [this] { look(); })) return;
    if (!context().lessor.primary()) {
      if (!context().lane.progress().is_leader) return ask_leader();
      if (!wait_.wait()) fail(etcd::errors::kTimedOut.status());
      return;
    }
    const Result<lease::Lessor::TimeToLive> lease =
        context().lessor.time_to_live(message_.id(), message_.keys());
    etcdserverpb::LeaseTimeToLiveResponse response;
    response.set_id(message_.id());
    response.set_ttl(-1);
    if (lease.ok()) {
      response.set_ttl(lease->remaining);
      response.set_grantedttl(lease->granted);
      for (const std::string& key : lease->keys) response.add_keys(key);
    }
    tell(context().views.get()->revision(), response);
  }

  // Names of keys are for those who may read them.
  void tell(int64_t revision, const etcdserverpb::LeaseTimeToLiveResponse& response) {
    if (message_.keys()) {
      Status allowed = identify();
      if (allowed.ok()) allowed = check_readable(context(), caller(), response.keys());
      if (!allowed.ok()) return fail(allowed);
    }
    answer(revision, response.SerializeAsString());
  }

  void ask_leader() {
    context().operations.time_to_live_at_leader(
        context().lane, request(), lifetime().guard([this](const Result<std::string>& fields) {
          const int64_t revision = context().views.get()->revision();
          etcdserverpb::LeaseTimeToLiveResponse response;
          if (fields.ok()) {
            const Status parsed = rpc::parse_message(*fields, response);
            return parsed.ok() ? tell(revision, response) : fail(parsed);
          }
          switch (fields.status().code()) {
            case StatusCode::kAborted:
              return look();
            case StatusCode::kNotFound: {
              response.set_id(message_.id());
              response.set_ttl(-1);
              return answer(revision, response.SerializeAsString());
            }
            default:
              return fail(fields.status());
          }
        }));
  }

  etcdserverpb::LeaseTimeToLiveRequest message_;
  LeaderWait wait_;
};

class LeaseLeases final : public Unary {
 public:
  using Unary::Unary;

 private:
  void run() override {
    const std::vector<int64_t> leases = context().lessor.leases();
    if (context().callers.users().enabled()) {
      const Status allowed = check_all(leases);
      if (!allowed.ok()) return fail(allowed);
    }
    etcdserverpb::LeaseLeasesResponse response;
    for (const int64_t id : leases) response.add_leases()->set_id(id);
    answer(context().views.get()->revision(), response.SerializeAsString());
  }

  // One key that the caller may not read hides them all.
  Status check_all(const std::vector<int64_t>& leases) {
    GATEHOUSE_RETURN_IF_ERROR(identify());
    if (context().callers.users().check_admin(caller().caller()).ok()) return Status();
    const apply::Permissions permissions(context().callers.users(), context().lessor,
                                         caller().caller());
    for (const int64_t id : leases) {
      GATEHOUSE_RETURN_IF_ERROR(permissions.check_lease(id, auth::Store::Use::kRead));
    }
    return check_still_current();
  }
};

// A response for each request, in their order. Each asks for the right to end its lease.
class KeepAlive final : public rpc::ServerHandler {
 public:
  KeepAlive(rpc::ServerCall& call, Context& context)
      : call_(call), context_(context), wait_(context, [this] { answer_waiting(); }) {}

  void on_message(std::string_view message) override {
    etcdserverpb::LeaseKeepAliveRequest request;
    if (!rpc::parse_message(message, request).ok()) {
      return finish(etcd::errors::kUndecodable.status());
    }
    waiting_.push_back(request.id());
    answer_waiting();
  }
  void on_half_close() override {
    ended_ = true;
    if (waiting_.empty()) finish(Status());
  }
  void on_can_send() override { answer_waiting(); }
  void on_cancel(const Status&) override { wait_.done(); }

 private:
  void finish(const Status& status) {
    wait_.done();
    if (!std::exchange(finished_, true)) call_.finish(status);
  }

  void answer_waiting() {
    while (!finished_ && !under_way_ && !waiting_.empty() && call_.can_send()) {
      const replica::Progress& progress = context_.lane.progress();
      const int64_t id = waiting_.front();
      if (!current_ && !replica::renewable_now(progress, context_.lessor, id)) return catch_up(id);
      current_ = true;
      const Status allowed = check(id);
      if (!allowed.ok()) return finish(allowed);
      revision_ = context_.views.get()->revision();
      const lease::Lessor::Renewed renewed = context_.lessor.renew(id, when_over());
      switch (renewed.state) {
        case lease::Lessor::Renewal::kNotPrimary:
          if (!progress.is_leader) return ask_leader(id);
          if (!wait_.wait()) finish(etcd::errors::kTimedOut.status());
          return;
        case lease::Lessor::Renewal::kExpired:
          under_way_ = true;  // when_over() tells
          return;
        case lease::Lessor::Renewal::kNotFound:
          answer(0);
          break;
        case lease::Lessor::Renewal::kRenewed:
          if (renewed.clear_checkpoint) return clear_checkpoint(id, renewed.ttl);
          answer(renewed.ttl);
          break;
      }
    }
    if (finished_ || under_way_) return;
    if (waiting_.empty()) ended_ ? finish(Status()) : call_.want_message();
  }

  Status check(int64_t lease) const {
    const auth::Store& users = context_.callers.users();
    if (!users.enabled()) return Status();
    const Result<Identity> who = context_.callers.identify(call_);
    if (!who.ok()) return who.status();
    GATEHOUSE_RETURN_IF_ERROR(context_.callers.check(*who, Access::kUser));
    return apply::Permissions(users, context_.lessor, who->caller()).check_lease(lease);
  }

  void answer(int64_t ttl) {
    wait_.done();
    std::string fields;
    codec::append_int64_field(fields, etcd::fields::LeaseKeepAliveResponse::kID, waiting_.front());
    codec::append_int64_field(fields, etcd::fields::LeaseKeepAliveResponse::kTTL, ttl);
    waiting_.pop_front();
    current_ = false;
    call_.send(context_.header.response(revision_, fields));
  }

  // A lease whose grant was acknowledged elsewhere is known here only when that is applied.
  void catch_up(int64_t id) {
    under_way_ = true;
    replica::await_renewable(context_.lane, context_.lessor, id,
                             lifetime_.guard([this](const Status& status) {
                               if (finished_) return;
                               under_way_ = false;
                               if (!status.ok()) return finish(status);
                               current_ = true;
                               answer_waiting();
                             }));
  }

  void ask_leader(int64_t id) {
    under_way_ = true;
    context_.operations.renew_at_leader(
        context_.lane, id, lifetime_.guard([this](const Result<int64_t>& ttl) {
          if (finished_) return;
          under_way_ = false;
          const StatusCode code = ttl.status().code();
          if (!ttl.ok() && code != StatusCode::kNotFound && code != StatusCode::kAborted) {
            return finish(ttl.status());
          }
          if (code != StatusCode::kAborted) answer(ttl.ok() ? *ttl : 0);
          answer_waiting();
        }));
  }

  // Of a lease that has expired: its revoke is on its way through the log, and comes from there.
  lease::Lessor::OnEnd when_over() {
    return lifetime_.guard_on(context_.lane.executor(), [this](lease::Lessor::Renewal state) {
      if (finished_) return;
      under_way_ = false;
      if (state == lease::Lessor::Renewal::kNotFound) answer(0);
      answer_waiting();
    });
  }

  // It has its whole life again, which a next leader must know before the client does.
  void clear_checkpoint(int64_t id, int64_t ttl) {
    under_way_ = true;
    replica::clear_checkpoint(context_.lane, id, lifetime_.guard([this, ttl](const Status& status) {
      if (finished_) return;
      under_way_ = false;
      if (!status.ok() && status.code() != StatusCode::kAborted) return finish(status);
      if (status.ok()) answer(ttl);
      answer_waiting();
    }));
  }

  rpc::ServerCall& call_;
  Context& context_;
  std::deque<int64_t> waiting_;
  int64_t revision_ = 0;     // of the answer's header: from before the renewal
  bool current_ = false;    // what was committed when the first that waits came is applied
  bool under_way_ = false;  // the first that waits has to wait for the log
  bool ended_ = false;
  bool finished_ = false;
  LeaderWait wait_;
  env::Lifetime lifetime_;
};

}  // namespace

void add_lease(rpc::Server& server, Context& context) {
  add_method<LeaseGrant>(server, context, kLeaseService, "LeaseGrant");
  add_method<LeaseRevoke>(server, context, kLeaseService, "LeaseRevoke");
  add_method<KeepAlive>(server, context, kLeaseService, "LeaseKeepAlive",
                        rpc::MethodKind::kBidiStream);
  add_method<LeaseTimeToLive>(server, context, kLeaseService, "LeaseTimeToLive");
  add_method<LeaseLeases>(server, context, kLeaseService, "LeaseLeases");
}

}  // namespace gatehouse::api
