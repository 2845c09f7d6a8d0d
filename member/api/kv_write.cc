// KV.Put, DeleteRange, Txn and Compact.
#include <algorithm>
#include <memory>
#include <span>
#include <string>
#include <utility>

#include "common/base/client_memory.h"
#include "common/codec/proto_fields.h"
#include "etcd/access_grant.h"
#include "etcd/errors.h"
#include "etcd/fields.h"
#include "member/api/long_read.h"
#include "member/api/response_cost.h"
#include "member/api/services.h"
#include "member/api/txn_precheck.h"
#include "member/api/txn_weight.h"
#include "member/api/unary.h"
#include "member/api/validate.h"
#include "member/apply/cost.h"
#include "member/apply/describe.h"
#include "member/apply/permissions.h"
#include "member/apply/put.h"
#include "member/apply/reach.h"
#include "member/apply/txn.h"
#include "member/backend/cache_only.h"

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
    if (!put.ignore_value && !put.ignore_lease) return propose_write(apply::Kind::kPut, 0);
    // Applying needs the record. If it waited for the disk then, so would all later writes.
    const auto load = [view = context().views.get(), key = std::string(put.key)] {
      apply::record_size(*view, key);
    };
    const auto submit = [this, put] {
      if (const Status damage = precheck_damage(context(), put); !damage.ok()) return fail(damage);
      propose_write(apply::Kind::kPut,
                    put.ignore_value ? apply::record_size(*context().views.get(), put.key) : 0);
    };
    backend::runs_from_cache(load) ? submit() : read_from_disk(load, submit);
  }
  void on_outcome(apply::Outcome outcome) override {
    if (!outcome.status.ok()) return fail(outcome.status);
    answer_kv(std::move(outcome), /*is_txn=*/false);
  }
  RequestStats stats() const override {
    etcdserverpb::PutRequest message;
    static_cast<void>(rpc::parse_message(request(), message));
    return {1, static_cast<int64_t>(request().size()), 0, static_cast<int64_t>(response_bytes()),
            apply::describe(message)};
  }
};

class DeleteRange final : public Unary {
 public:
  using Unary::Unary;

 private:
  void run() override {
    apply::DeleteView del;
    if (!apply::parse_delete(request(), del)) return fail(etcd::errors::kUndecodable.status());
    const Status status = validate(del);
    if (!status.ok()) return fail(status);
    propose_write(apply::Kind::kDeleteRange, 0);
  }
  void on_outcome(apply::Outcome outcome) override {
    if (!outcome.status.ok()) return fail(outcome.status);
    codec::ProtoFields fields(outcome.fields);
    while (fields.next()) {
      if (fields.number() == etcd::fields::DeleteRangeResponse::kDeleted && fields.is_varint())
        deleted_ = fields.int64();
    }
    answer_kv(std::move(outcome), /*is_txn=*/false);
  }
  RequestStats stats() const override {
    etcdserverpb::DeleteRangeRequest message;
    static_cast<void>(rpc::parse_message(request(), message));
    return {0, static_cast<int64_t>(request().size()), deleted_,
            static_cast<int64_t>(response_bytes()), apply::compact_text(message)};
  }

  int64_t deleted_ = 0;
};

class Txn final : public Unary {
 public:
  using Unary::Unary;

 private:
  void run() override {
    if (const Status fits = check_encoded_txn(request(), context().limits.max_txn_ops);
        !fits.ok()) {
      return fail(fits);
    }
    if (!parse_or_fail(txn_)) return;
    Status status = check_quota(context(), apply::txn_cost(txn_));
    if (status.ok()) status = validate(txn_, context().limits.max_txn_ops);
    status.ok() ? begin() : refuse(status);
  }

  void refuse(const Status& status) {
    fail(status);
    // Many can be refused before their handlers are destroyed at the end of the turn.
    etcdserverpb::TxnRequest().Swap(&txn_);
  }

  // Runs a check of a write that may read records. False if load_records() has to come first.
  template <typename Check>
  bool try_check(Status& status, const Check& check) {
    backend::CacheOnly scope(!loaded_);
    status = check();
    return !scope.missed();
  }

  void load_records(std::function<void()> then) {
    loaded_ = true;
    read_from_disk(
        [view = context().views.get(), bytes = request()] {
          etcdserverpb::TxnRequest txn;
          CHECK(rpc::parse_message(bytes, txn).ok());
          if (check_weight(weight_of(*view, txn)).ok())
            static_cast<void>(check_records(*view, txn));
        },
        std::move(then));
  }

  void begin() {
    Status status;
    const bool weighed = try_check(status, [this] { return admit(); });
    if (!status.ok()) return refuse(status);
    if (!weighed) return load_records([this] { begin(); });
    if (!apply::is_read_only(txn_) && try_precheck(status) && status.ok()) {
      return propose_within_budget();
    }
    began_us_ = context().lane.executor().now_us();
    apply::is_serializable(txn_) ? on_readable() : read_index();
  }

  bool try_precheck(Status& status) {
    return try_check(status, [this] { return precheck_txn(context(), call(), txn_); });
  }

  Status admit() {
    weight_ = weight_of(*context().views.get(), txn_);
    if (!apply::is_read_only(txn_)) GATEHOUSE_RETURN_IF_ERROR(check_weight(weight_));
    const size_t decoded_bytes = weight_.operation_bytes + request().size();
    if (decoded_bytes <= client_memory::kSmallBytes) return Status();
    operations_.set(0);  // it is admitted again after load_records()
    GATEHOUSE_RETURN_IF_ERROR(check_room(weight_.operation_bytes, request().size()));
    operations_.set(decoded_bytes);
    return Status();
  }

  Status authorize() {
    GATEHOUSE_RETURN_IF_ERROR(identify());
    return apply::Permissions{context().callers.users(), context().lessor, caller().caller()}
        .check_txn(txn_);
  }

  // Memory for sorting is reserved first, so a refused write has no effect. A caller without
  // permission takes no place in the queue; applying refuses the request.
  void propose_within_budget() {
    Status damage;
    const auto check = [this] { return precheck_damage(context(), txn_, weight_.compared_keys); };
    // Loading has verified the records, which may be more than the page cache holds.
    const bool verified = loaded_ && context().backend.damage().ok();
    if (!verified && !try_check(damage, check)) {
      return load_records([this] { propose_within_budget(); });
    }
    if (!damage.ok() && authorize().ok()) return fail(damage);
    const auto submit = [this] {
      // Applying takes about as long for a compared key as for this many written bytes.
      constexpr size_t kBytesPerComparedKey = 16;
      // Its memory is still in the processor's cache, and serves the next request.
      etcdserverpb::TxnRequest().Swap(&txn_);
      submitted_ = true;
      propose_write(apply::Kind::kTxn,
                    weight_.rewritten_bytes + weight_.operation_bytes / 4 +
                        static_cast<size_t>(weight_.compared_keys) * kBytesPerComparedKey);
    };
    const Result<size_t> cost = sort_cost(context(), txn_);
    if ((cost.ok() && !needs_reservation(context(), *cost)) || !authorize().ok()) return submit();
    if (!cost.ok()) return fail(cost.status());
    if (!wait_for_memory(*cost, submit)) submit();
  }

  void on_outcome(apply::Outcome outcome) override {
    if (!outcome.status.ok()) return fail(outcome.status);
    answer_kv(std::move(outcome), /*is_txn=*/true);
  }
  void on_unreadable() override {
    context().read_times.txn_request(context().lane.executor().now_us() - began_us_, false);
  }

  struct Found : apply::Outcome {
    uint64_t ranges = 0;
  };
  static Found find(const std::shared_ptr<const mvcc::View>& view,
                    const etcdserverpb::TxnRequest& txn) {
    apply::TxnRun run(txn);
    run.decide(*view);
    Found found;
    found.status = run.check(*view, [](int64_t) { return true; });
    if (!found.status.ok()) return found;
    apply::Results results;
    run.execute(*view, nullptr, results, found.fields);
    found.pending = results.take_pending();
    if (found.pending != nullptr) found.pending->view = view;
    found.revision = view->revision();
    found.ranges = run.ranges();
    return found;
  }

  void on_readable() override {
    if (!apply::is_read_only(txn_)) {
      Status status;
      if (!try_precheck(status)) return load_records([this] { on_readable(); });
      return status.ok() ? propose_within_budget() : fail(status);
    }
    if (asks_for_grant()) access_version_ = context().callers.users().access_version();
    const Status allowed = authorize();
    if (!allowed.ok()) return fail(allowed);
    const Result<size_t> cost = sort_cost(context(), txn_);
    if (!cost.ok()) return fail(cost.status());
    if (wait_for_memory(*cost, [this] { on_readable(); })) return;
    const uint64_t start_us = context().lane.executor().now_us();
    const std::shared_ptr<const mvcc::View>& view = context().views.get();
    const bool quick = !takes_long(context(), *view, apply::txn_reach(*view, request()));
    if (quick) {
      std::optional<Found> cached = backend::if_cached([&] { return find(view, txn_); });
      if (cached) return tell(*std::move(cached), start_us);
    }
    const auto found = std::make_shared<Found>();
    std::function<void()> read = [found, view, txn = txn_] { *found = find(view, txn); };
    const auto then = [this, found, start_us] { tell(std::move(*found), start_us); };
    if (quick) return read_from_disk(std::move(read), then);
    read_in_background(std::move(read), then);
  }

  void tell(Found&& found, uint64_t start_us) {
    context().store.count_ranges(found.ranges);
    start_us_ = start_us;
    Status status = check_still_current();
    if (status.ok()) status = found.status;
    if (!status.ok() || found.pending == nullptr) {
      account(status, found.fields, {}, found.fields.size());
    }
    if (status.ok() && access_version_ != 0) send_grant();
    status.ok() ? answer_kv(std::move(found), /*is_txn=*/true) : fail(status);
  }

  // With a range, so that only those who may read it can ask about other users.
  bool asks_for_grant() {
    return txn_.compare_size() + txn_.success_size() == 0 && txn_.failure_size() > 0 &&
           std::ranges::all_of(txn_.failure(), &etcdserverpb::RequestOp::has_request_range) &&
           rpc::find(call().metadata(), etcd::kAskGrantKey);
  }

  void send_grant() {
    etcd::AccessGrant grant{access_version_, caller().name};
    if (const auto earlier =
            etcd::decode_grant(*rpc::find(call().metadata(), etcd::kAskGrantKey))) {
      const bool holds = std::ranges::all_of(txn_.failure(), [&](const auto& operation) {
        const etcdserverpb::RangeRequest& read = operation.request_range();
        return context().callers.users().may_still_read(earlier->user, earlier->version, read.key(),
                                                        read.range_end());
      });
      grant.user = holds ? earlier->user : "";
    }
    call().send_initial_metadata({{std::string(etcd::kGrantKey), etcd::encode_grant(grant)}});
  }

  void on_planned(std::string_view fields, const KvResponse& response) override {
    if (!submitted_) account(Status(), fields, response.rows(), response.size());
  }

  void account(const Status& status, std::string_view fields, std::span<const size_t> pending_rows,
               size_t bytes) {
    const uint64_t end_us = context().lane.executor().now_us();
    context().read_times.txn(
        end_us - start_us_, status, [&] { return apply::describe(txn_); },
        [&] {
          return "responses:<" + apply::describe_responses(fields, pending_rows) +
                 "> size:" + std::to_string(bytes);
        });
    context().read_times.txn_request(end_us - began_us_, status.ok());
  }

  RequestStats stats() const override {
    etcdserverpb::TxnRequest decoded;
    if (submitted_) static_cast<void>(rpc::parse_message(request(), decoded));
    const etcdserverpb::TxnRequest& txn = submitted_ ? decoded : txn_;
    return {txn.success_size() + txn.failure_size() > 0 ? 1 : 0,
            static_cast<int64_t>(request().size()), 0, static_cast<int64_t>(response_bytes()),
            apply::describe(txn)};
  }

  etcdserverpb::TxnRequest txn_;  // empty once submitted
  bool submitted_ = false;
  bool loaded_ = false;
  TxnWeight weight_;
  client_memory::Hold operations_;
  uint64_t access_version_ = 0;  // before the caller was authorized, if it asks for a grant
  uint64_t began_us_ = 0;
  uint64_t start_us_ = 0;  // of reading the store
};

class Compact final : public Unary {
 public:
  using Unary::Unary;

 private:
  void run() override {
    etcdserverpb::CompactionRequest message;
    if (!parse_or_fail(message)) return;
    // It would hide the history, which may be all that is left of a key, and free no space.
    if (const Status damage = context().backend.damage(); !damage.ok()) return fail(damage);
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
