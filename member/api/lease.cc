// The unary methods of the Lease service.
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/env/lifetime.h"
#include "etcd/errors.h"
#include "member/api/leader_wait.h"
#include "member/api/services.h"
#include "member/api/unary.h"
#include "member/apply/permissions.h"
#include "proto/rpc.pb.h"

namespace gatehouse::api {

namespace {

constexpr const char* kLeaseService = "etcdserverpb.Lease";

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

}  // namespace

void add_lease(rpc::Server& server, Context& context) {
  add_method<LeaseGrant>(server, context, kLeaseService, "LeaseGrant");
  add_method<LeaseRevoke>(server, context, kLeaseService, "LeaseRevoke");
  add_keep_alive(server, context);
  add_method<LeaseTimeToLive>(server, context, kLeaseService, "LeaseTimeToLive");
  add_method<LeaseLeases>(server, context, kLeaseService, "LeaseLeases");
}

}  // namespace gatehouse::api
