// KV.Put, DeleteRange, Txn and Compact.
#include <memory>
#include <string>
#include <utility>

#include "common/codec/proto_fields.h"
#include "etcd/errors.h"
#include "etcd/fields.h"
#include "member/api/long_read.h"
#include "member/api/response_cost.h"
#include "member/api/services.h"
#include "member/api/txn_precheck.h"
#include "member/api/unary.h"
#include "member/api/validate.h"
#include "member/apply/cost.h"
#include "member/apply/describe.h"
#include "member/apply/permissions.h"
#include "member/apply/reach.h"
#include "member/apply/txn.h"

namespace gatehouse::api {

namespace {

constexpr const char* kWriteKvService = "etcdserverpb.KV";

// Over the quota a write is refused before it is looked at, and all members are told by the alarm.
Status check_quota(Context& context, int64_t cost) {
  if (cost > 0 && context.operations.out_of_space()) return etcd::errors::kNoSpace.status();
  const uint64_t quota = context.limits.quota_bytes;
  if (quota == 0 || cost == 0) return Status();
  if (context.backend.expected_size_bytes() + static_cast<uint64_t>(cost) < quota) return Status();
  context.operations.raise_no_space();
  return etcd::errors::kNoSpace.status();
}

class Put final : public Unary {
 public:
  using Unary::Unary;

 private:
  void run() override {
    apply::PutView put;
    if (!apply::parse_put(request(), put)) return fail(etcd::errors::kUndecodable.status());
    Status status = check_quota(context(), apply::put_cost(put));
    if (status.ok()) status = validate(put);
    if (!status.ok()) return fail(status);
    propose(apply::Kind::kPut, request());
  }
  RequestStats stats() const override {
    etcdserverpb::PutRequest message;
    static_cast<void>(rpc::parse_message(request(), message));
    return {1, static_cast<int64_t>(request().size()), 0, static_cast<int64_t>(response_bytes()),
            apply::describe(message)};
  }
};

// A write whose response can hold any number of keys.
class RangeWrite : public Unary {
 public:
  using Unary::Unary;

 protected:
  virtual Status check_permissions(const apply::Permissions& permissions) const = 0;

  Status authorize() {
    GATEHOUSE_RETURN_IF_ERROR(identify());
    return check_permissions({context().callers.users(), context().lessor, caller().caller()});
  }

  // Applying cannot wait, so the memory is reserved first. A caller without permission takes no
  // place in the queue; applying refuses the request.
  void propose_within_budget(apply::Kind kind, size_t cost) {
    const auto submit = [this, kind] { propose(kind, request()); };
    if (needs_reservation(context(), cost) && authorize().ok() && wait_for_memory(cost, submit)) {
      return;
    }
    submit();
  }

  void on_outcome(apply::Outcome outcome) override {
    if (!outcome.status.ok()) return fail(outcome.status);
    answer_kv(outcome.revision, std::move(outcome.fields));
  }
};

class DeleteRange final : public RangeWrite {
 public:
  using RangeWrite::RangeWrite;

 private:
  void run() override {
    if (!apply::parse_delete(request(), del_)) return fail(etcd::errors::kUndecodable.status());
    const Status status = validate(del_);
    if (!status.ok()) return fail(status);
    propose_within_budget(apply::Kind::kDeleteRange, response_cost(context(), del_));
  }
  Status check_permissions(const apply::Permissions& permissions) const override {
    return permissions.check_delete(del_);
  }
  void on_outcome(apply::Outcome outcome) override {
    codec::ProtoFields fields(outcome.fields);
    while (fields.next()) {
      if (fields.number() == etcd::fields::DeleteRangeResponse::kDeleted && fields.is_varint())
        deleted_ = fields.int64();
    }
    RangeWrite::on_outcome(std::move(outcome));
  }
  RequestStats stats() const override {
    etcdserverpb::DeleteRangeRequest message;
    static_cast<void>(rpc::parse_message(request(), message));
    return {0, static_cast<int64_t>(request().size()), deleted_,
            static_cast<int64_t>(response_bytes()), apply::compact_text(message)};
  }

  apply::DeleteView del_;  // views into request()
  int64_t deleted_ = 0;
};

class Txn final : public RangeWrite {
 public:
  using RangeWrite::RangeWrite;

 private:
  void run() override {
    if (!parse_or_fail(txn_)) return;
    Status status = check_quota(context(), apply::txn_cost(txn_));
    if (status.ok()) status = validate(txn_, context().limits.max_txn_ops);
    if (!status.ok()) return fail(status);
    if (!apply::is_read_only(txn_) && precheck_txn(context(), call(), txn_).ok()) {
      return propose_within_budget(apply::Kind::kTxn, response_cost(context(), txn_));
    }
    began_us_ = context().lane.executor().now_us();
    apply::is_serializable(txn_) ? on_readable() : read_index();
  }
  Status check_permissions(const apply::Permissions& permissions) const override {
    return permissions.check_txn(txn_);
  }
  void on_unreadable() override {
    context().read_times.txn_request(context().lane.executor().now_us() - began_us_, false);
  }

  struct Found {
    Status status;
    std::string fields;
    int64_t revision = 0;
    uint64_t ranges = 0;
  };
  static Found find(const mvcc::View& view, const etcdserverpb::TxnRequest& txn) {
    apply::TxnRun run(txn);
    run.decide(view);
    Found found;
    found.status = run.check(view, [](int64_t) { return true; });
    if (!found.status.ok()) return found;
    run.execute(view, nullptr, found.fields);
    found.revision = view.revision();
    found.ranges = run.ranges();
    return found;
  }

  void on_readable() override {
    if (!apply::is_read_only(txn_)) {
      const Status status = precheck_txn(context(), call(), txn_);
      if (!status.ok()) return fail(status);
      return propose_within_budget(apply::Kind::kTxn, response_cost(context(), txn_));
    }
    const Status allowed = authorize();
    if (!allowed.ok()) return fail(allowed);
    if (wait_for_memory(response_cost(context(), txn_), [this] { on_readable(); })) return;
    const uint64_t start_us = context().lane.executor().now_us();
    const std::shared_ptr<const mvcc::View>& view = context().views.get();
    if (!takes_long(context(), *view, apply::txn_reach(*view, request()))) {
      return tell(find(*view, txn_), start_us);
    }
    struct Work {
      etcdserverpb::TxnRequest txn;
      std::shared_ptr<const mvcc::View> view;
      Found found;
    };
    const auto work = std::make_shared<Work>(Work{txn_, view, {}});
    run_in_background(
        [work] {
          work->found = find(*work->view, work->txn);
          work->view.reset();
        },
        [this, work, start_us] { tell(std::move(work->found), start_us); });
  }

  void tell(Found&& found, uint64_t start_us) {
    context().store.count_ranges(found.ranges);
    const uint64_t end_us = context().lane.executor().now_us();
    context().read_times.txn(
        end_us - start_us, found.status, [&] { return apply::describe(txn_); },
        [&] {
          return "responses:<" + apply::describe_responses(found.fields) +
                 "> size:" + std::to_string(found.fields.size());
        });
    Status status = check_still_current();
    if (status.ok()) status = found.status;
    context().read_times.txn_request(end_us - began_us_, status.ok());
    status.ok() ? answer_kv(found.revision, std::move(found.fields)) : fail(status);
  }

  RequestStats stats() const override {
    return {txn_.success_size() + txn_.failure_size() > 0 ? 1 : 0,
            static_cast<int64_t>(request().size()), 0, static_cast<int64_t>(response_bytes()),
            apply::describe(txn_)};
  }

  etcdserverpb::TxnRequest txn_;
  uint64_t began_us_ = 0;
};

class Compact final : public Unary {
 public:
  using Unary::Unary;

 private:
  void run() override {
    etcdserverpb::CompactionRequest message;
    if (!parse_or_fail(message)) return;
    propose(apply::Kind::kCompaction, request());
  }
};

}  // namespace

void add_kv_writes(rpc::Server& server, Context& context) {
  add_method<Put>(server, context, kWriteKvService, "Put");
  add_method<DeleteRange>(server, context, kWriteKvService, "DeleteRange");
  add_method<Txn>(server, context, kWriteKvService, "Txn");
  add_method<Compact>(server, context, kWriteKvService, "Compact");
}

}  // namespace gatehouse::api
