// Lease.LeaseKeepAlive. The renewals of a stream run concurrently, because each may take a round
// trip to the leader. They are answered in order.
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "common/env/lifetime.h"
#include "etcd/errors.h"
#include "etcd/fields.h"
#include "member/api/leader_wait.h"
#include "member/api/services.h"
#include "member/api/unary.h"
#include "member/apply/permissions.h"
#include "member/replica/lease_renewal.h"
#include "proto/rpc.pb.h"

namespace gatehouse::api {

namespace {

class KeepAlive final : public rpc::ServerHandler {
 public:
  // A forwarded renewal occupies a connection to the leader. While a loop has this many unanswered
  // renewals, each of its streams proceeds one at a time.
  static constexpr size_t kMaxRenewals = 128;

  // `unanswered` counts the renewals of all streams of the loop.
  KeepAlive(rpc::ServerCall& call, Context& context, std::shared_ptr<size_t> unanswered)
      : call_(call), context_(context), unanswered_(std::move(unanswered)) {}
  ~KeepAlive() override { abandon(); }

  void on_message(std::string_view message) override {
    etcdserverpb::LeaseKeepAliveRequest request;
    const bool valid = rpc::parse_message(message, request).ok();
    Renewal& renewal = renewals_.emplace_back();
    renewal.id = request.id();
    ++*unanswered_;
    if (!valid) return complete(renewal, etcd::errors::kUndecodable.status());
    const bool current =
        replica::renewable_now(context_.lane.progress(), context_.lessor, renewal.id);
    current ? renew(renewal) : catch_up(renewal);
    read_on();
  }
  void on_half_close() override {
    reading_ = false;
    if (renewals_.empty()) call_.finish(Status());
  }
  void on_can_send() override { read_on(); }
  void on_cancel(const Status&) override { abandon(); }

 private:
  struct Renewal {
    int64_t id = 0;
    int64_t revision = 0;  // for the response's header: from before the renewal
    std::optional<Result<int64_t>> ttl;
    std::unique_ptr<LeaderWait> wait;
  };

  void abandon() {
    lifetime_.cancel();
    *unanswered_ -= std::exchange(renewals_, {}).size();
  }

  void read_on() {
    const bool room = renewals_.empty() || *unanswered_ < kMaxRenewals;
    if (reading_ && room && call_.can_send()) call_.want_message();
  }

  // May destroy the renewal.
  void complete(Renewal& renewal, Result<int64_t> ttl) {
    if (!ttl.ok()) reading_ = false;
    renewal.ttl = std::move(ttl);
    for (; !renewals_.empty() && renewals_.front().ttl; renewals_.pop_front(), --*unanswered_) {
      const Renewal& first = renewals_.front();
      if (!first.ttl->ok()) {
        call_.finish(first.ttl->status());
        return abandon();
      }
      std::string fields;
      codec::append_int64_field(fields, etcd::fields::LeaseKeepAliveResponse::kID, first.id);
      codec::append_int64_field(fields, etcd::fields::LeaseKeepAliveResponse::kTTL, **first.ttl);
      call_.send(context_.header.response(first.revision, fields));
    }
    if (!reading_ && renewals_.empty()) return call_.finish(Status());
    read_on();
  }

  void renew(Renewal& renewal) {
    if (const Status allowed = check(renewal.id); !allowed.ok()) return complete(renewal, allowed);
    renewal.revision = context_.views.get()->revision();
    const lease::Lessor::Renewed renewed = context_.lessor.renew(renewal.id, when_revoked(renewal));
    switch (renewed.state) {
      case lease::Lessor::Renewal::kNotPrimary:
        return context_.lane.progress().is_leader ? await_promotion(renewal) : ask_leader(renewal);
      case lease::Lessor::Renewal::kExpired:
        return;  // when_revoked() continues
      case lease::Lessor::Renewal::kNotFound:
        return complete(renewal, kGone);
      case lease::Lessor::Renewal::kRenewed:
        if (renewed.clear_checkpoint) return clear_checkpoint(renewal, renewed.ttl);
        return complete(renewal, renewed.ttl);
    }
  }

  // Renewing a lease takes the same permission as revoking it.
  Status check(int64_t lease) const {
    const auth::Store& users = context_.callers.users();
    if (!users.enabled()) return Status();
    const Result<Identity> who = context_.callers.identify(call_);
    if (!who.ok()) return who.status();
    GATEHOUSE_RETURN_IF_ERROR(context_.callers.check(*who, Access::kUser));
    return apply::Permissions(users, context_.lessor, who->caller()).check_lease(lease);
  }

  // A lease whose grant was acknowledged elsewhere is known here only when that is applied.
  void catch_up(Renewal& renewal) {
    replica::await_renewable(context_.lane, context_.lessor, renewal.id,
                             lifetime_.guard([this, &renewal](const Status& status) {
                               status.ok() ? renew(renewal) : complete(renewal, status);
                             }));
  }

  void await_promotion(Renewal& renewal) {
    if (!renewal.wait) {
      renewal.wait = std::make_unique<LeaderWait>(context_, [this, &renewal] { renew(renewal); });
    }
    if (!renewal.wait->wait()) complete(renewal, etcd::errors::kTimedOut.status());
  }

  void ask_leader(Renewal& renewal) {
    context_.operations.renew_at_leader(
        context_.lane, renewal.id, lifetime_.guard([this, &renewal](const Result<int64_t>& ttl) {
          if (ttl.status().code() == StatusCode::kAborted) return renew(renewal);
          if (ttl.status().code() == StatusCode::kNotFound) return complete(renewal, kGone);
          complete(renewal, ttl);
        }));
  }

  // An expired lease is reported as gone only once its revocation has been applied.
  lease::Lessor::OnEnd when_revoked(Renewal& renewal) {
    return lifetime_.guard_on(
        context_.lane.executor(), [this, &renewal](lease::Lessor::Renewal state) {
          state == lease::Lessor::Renewal::kNotFound ? complete(renewal, kGone) : renew(renewal);
        });
  }

  // The next leader must know of the full TTL before the client does.
  void clear_checkpoint(Renewal& renewal, int64_t ttl) {
    replica::clear_checkpoint(context_.lane, renewal.id,
                              lifetime_.guard([this, &renewal, ttl](const Status& status) {
                                if (status.code() == StatusCode::kAborted) return renew(renewal);
                                status.ok() ? complete(renewal, ttl) : complete(renewal, status);
                              }));
  }

  static constexpr int64_t kGone = 0;  // the TTL of a lease that does not exist

  rpc::ServerCall& call_;
  Context& context_;
  const std::shared_ptr<size_t> unanswered_;
  std::list<Renewal> renewals_;
  bool reading_ = true;  // until the client's last request, or an error
  env::Lifetime lifetime_;
};

}  // namespace

void add_keep_alive(rpc::Server& server, Context& context) {
  server.add({"etcdserverpb.Lease", "LeaseKeepAlive", rpc::MethodKind::kBidiStream},
             [&context, unanswered = std::make_shared<size_t>(0)](rpc::ServerCall& call) {
               return std::make_unique<KeepAlive>(call, context, unanswered);
             });
}

}  // namespace gatehouse::api
