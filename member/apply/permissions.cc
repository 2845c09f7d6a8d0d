#include "member/apply/permissions.h"

#include <optional>
#include <string>
#include <vector>

namespace gatehouse::apply {

Status Permissions::check_put(const PutView& put) const {
  GATEHOUSE_RETURN_IF_ERROR(users_.check_write(caller_, put.key, {}));
  if (put.lease != 0) GATEHOUSE_RETURN_IF_ERROR(check_lease(put.lease));
  return put.prev_kv ? users_.check_read(caller_, put.key, {}) : Status();
}

Status Permissions::check_delete(const DeleteView& del) const {
  GATEHOUSE_RETURN_IF_ERROR(users_.check_write(caller_, del.key, del.end));
  return del.prev_kv ? users_.check_read(caller_, del.key, del.end) : Status();
}

Status Permissions::check_txn(const etcdserverpb::TxnRequest& txn) const {
  std::vector<const etcdserverpb::RequestOp*> pending;  // the next one is last
  const auto enter = [&](const etcdserverpb::TxnRequest& nested) -> Status {
    for (const etcdserverpb::Compare& compare : nested.compare()) {
      GATEHOUSE_RETURN_IF_ERROR(users_.check_read(caller_, compare.key(), compare.range_end()));
    }
    for (const auto* branch : {&nested.failure(), &nested.success()}) {
      for (int i = branch->size(); i-- > 0;) pending.push_back(&branch->Get(i));
    }
    return Status();
  };
  Status status = enter(txn);
  while (status.ok() && !pending.empty()) {
    const etcdserverpb::RequestOp& op = *pending.back();
    pending.pop_back();
    if (op.has_request_range()) {
      status = users_.check_read(caller_, op.request_range().key(), op.request_range().range_end());
    } else if (op.has_request_put()) {
      const etcdserverpb::PutRequest& put = op.request_put();
      status = check_put({.key = put.key(), .lease = put.lease(), .prev_kv = put.prev_kv()});
    } else if (op.has_request_delete_range()) {
      const etcdserverpb::DeleteRangeRequest& del = op.request_delete_range();
      status = check_delete({del.key(), del.range_end(), del.prev_kv()});
    } else if (op.has_request_txn()) {
      status = enter(op.request_txn());
    }
  }
  return status;
}

Status Permissions::check_lease(int64_t lease, auth::Store::Use use) const {
  if (users_.check_admin(caller_).ok()) return Status();
  for (std::optional<std::string> key = leases_.first_key(lease, {}); key;) {
    const Result<std::string> end = users_.permitted_until(caller_, use, *key);
    if (!end.ok()) return end.status();
    if (end->empty()) break;
    key = leases_.first_key(lease, *end);
  }
  return Status();
}

}  // namespace gatehouse::apply
