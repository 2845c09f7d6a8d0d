#include "member/api/txn_precheck.h"

#include <algorithm>

#include "member/api/long_read.h"
#include "member/apply/permissions.h"
#include "member/apply/put.h"
#include "member/apply/txn.h"
#include "member/membership/release.h"

namespace gatehouse::api {

namespace {

template <typename Predicate>
bool any_top_level_read(const etcdserverpb::TxnRequest& txn, const Predicate& predicate) {
  const auto holds = [&](const etcdserverpb::RequestOp& op) {
    return op.has_request_range() && predicate(op.request_range());
  };
  return std::any_of(txn.success().begin(), txn.success().end(), holds) ||
         std::any_of(txn.failure().begin(), txn.failure().end(), holds);
}

bool may_read_records(const etcdserverpb::TxnRequest& txn) {
  using etcdserverpb::Compare;
  const auto compares = [](const Compare& compare) {
    return compare.target() == Compare::VALUE || compare.target() == Compare::LEASE;
  };
  const auto keeps = [](const etcdserverpb::RequestOp& op) {
    return op.has_request_txn() || op.request_put().ignore_value() ||
           op.request_put().ignore_lease();
  };
  return std::any_of(txn.compare().begin(), txn.compare().end(), compares) ||
         std::any_of(txn.success().begin(), txn.success().end(), keeps) ||
         std::any_of(txn.failure().begin(), txn.failure().end(), keeps);
}

bool may_be_last_copy(const Context& context) {
  return context.lane.progress().leads_alone || !context.backend.damage().ok();
}

bool any_lease_exists(int64_t /*lease*/) { return true; }

Status only_damage(const Status& status) { return backend::is_damage(status) ? status : Status(); }

}  // namespace

Status precheck_damage(Context& context, const apply::PutView& put) {
  if (!(put.ignore_value || put.ignore_lease) || !may_be_last_copy(context)) return {};
  return only_damage(apply::check_put(*context.views.get(), put, any_lease_exists));
}

Status check_records(const mvcc::View& view, const etcdserverpb::TxnRequest& txn) {
  apply::TxnRun run(txn);
  run.decide(view);
  return only_damage(run.check(view, any_lease_exists));
}

Status precheck_damage(Context& context, const etcdserverpb::TxnRequest& txn,
                       int64_t compared_keys) {
  if (!may_read_records(txn)) return {};
  if (may_be_last_copy(context)) return check_records(*context.views.get(), txn);
  // A miss here delays one client. While the entry is applied, it would delay all later writes.
  if (compared_keys <= kFewKeys) static_cast<void>(check_records(*context.views.get(), txn));
  return {};
}

Status precheck_txn(Context& context, const rpc::ServerCall& call,
                    const etcdserverpb::TxnRequest& txn) {
  const auth::Store& users = context.callers.users();
  const auto may_fail = [&](const auto& range) { return users.enabled() || range.revision() != 0; };
  if (!any_top_level_read(txn, may_fail)) return Status();
  constexpr membership::Release kFixedIn{3, 7, 0};
  const auto release = membership::parse_release(context.cluster.members()->version);
  if (release && *release >= kFixedIn) return Status();

  const Result<Identity> who = context.callers.identify(call);
  if (!who.ok()) return who.status();
  const mvcc::View& view = *context.views.get();
  const auto fails = [&](const auto& range) {
    return range.revision() < 0 || !view.check_revision(range.revision()).ok() ||
           !users.check_read(who->caller(), range.key(), range.range_end()).ok();
  };
  if (!any_top_level_read(txn, fails)) return Status();

  const apply::Permissions permissions(users, context.lessor, who->caller());
  GATEHOUSE_RETURN_IF_ERROR(permissions.check_txn(txn));
  apply::TxnRun run(txn);
  run.decide(view);
  return run.check(view, [&](int64_t lease) { return context.lessor.exists(lease); });
}

}  // namespace gatehouse::api
