#include "member/api/txn_precheck.h"

#include <algorithm>

#include "member/apply/permissions.h"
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

}  // namespace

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
