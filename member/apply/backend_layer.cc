// The layer that does what was asked for.
#include <string>
#include <utility>
#include <vector>

#include "common/base/check.h"
#include "common/codec/proto_fields.h"
#include "etcd/errors.h"
#include "etcd/fields.h"
#include "etcd/range_query.h"
#include "member/apply/auth_request.h"
#include "member/apply/cost.h"
#include "member/apply/decode.h"
#include "member/apply/layers.h"
#include "member/apply/put.h"
#include "member/apply/txn.h"
#include "member/membership/release.h"
#include "member/schema/meta.h"
#include "proto/membership.pb.h"
#include "proto/rpc.pb.h"

namespace gatehouse::apply {

namespace {

class BackendLayer final : public Applier {
 public:
  explicit BackendLayer(const Parts& parts) : parts_(parts) {}

  Outcome apply(const Request& request) override {
    Results results(request.awaited);
    Outcome outcome = carry_out(request, results);
    outcome.pending = results.take_pending();
    outcome.revision = parts_.store.read().revision();
    return outcome;
  }

 private:
  Outcome carry_out(const Request& request, Results& results) {
    switch (request.kind) {
      case Kind::kPut:
        return put(request, results);
      case Kind::kDeleteRange:
        return delete_range(request, results);
      case Kind::kTxn:
        return txn(request, results);
      case Kind::kRange:
        return range(request, results);
      case Kind::kCompaction:
        return compact(request);
      case Kind::kLeaseGrant:
        return lease_grant(request);
      case Kind::kLeaseRevoke:
        return lease_revoke(request);
      case Kind::kLeaseCheckpoint:
        return lease_checkpoint(request);
      case Kind::kAlarm:
        return alarm(request);
      case Kind::kClusterVersionSet:
      case Kind::kClusterMemberAttrSet:
      case Kind::kDowngradeInfoSet:
        return cluster(request);
      default:
        return apply_auth(parts_.users, parts_.backend.writer(), request);
    }
  }

  LeaseExists exists() const {
    return [this](int64_t lease) { return parts_.lessor.exists(lease); };
  }

  Outcome put(const Request& request, Results& results) {
    PutView put;
    if (!parse_put(request.body, put)) return etcd::errors::kUndecodableEntry.status();
    const mvcc::ReadTxn& state = parts_.store.read();
    GATEHOUSE_RETURN_IF_ERROR(check_put(state, put, exists()));
    Outcome outcome;
    const std::unique_ptr<mvcc::WriteTxn> txn = parts_.store.write();
    execute_put(*txn, put, results, outcome.fields);
    txn->finish();
    return outcome;
  }

  Outcome delete_range(const Request& request, Results& results) {
    DeleteView del;
    if (!parse_delete(request.body, del)) return etcd::errors::kUndecodableEntry.status();
    Outcome outcome;
    const std::unique_ptr<mvcc::WriteTxn> txn = parts_.store.write();
    execute_delete(*txn, del, results, outcome.fields);
    txn->finish();
    return outcome;
  }

  Outcome txn(const Request& request, Results& results) {
    const DecodedTxn message(request);
    if (!message.ok()) return etcd::errors::kUndecodableEntry.status();
    TxnRun run(*message);
    run.decide(parts_.store.read());
    GATEHOUSE_RETURN_IF_ERROR(run.check(parts_.store.read(), exists()));
    Outcome outcome;
    const std::unique_ptr<mvcc::WriteTxn> txn = parts_.store.write();
    run.execute(*txn, txn.get(), results, outcome.fields);
    txn->finish();
    parts_.store.count_ranges(run.ranges());
    return outcome;
  }

  // Not proposed by us; by an etcd that shares the cluster.
  Outcome range(const Request& request, Results& results) {
    etcd::RangeQuery query;
    if (!etcd::parse_range_request(request.body, query))
      return etcd::errors::kUndecodableEntry.status();
    const mvcc::ReadTxn& state = parts_.store.read();
    parts_.store.count_ranges(1);
    GATEHOUSE_RETURN_IF_ERROR(state.check_revision(query.revision));
    Outcome outcome;
    results.append_range(state, mvcc::end_of(state.revision()), query, outcome.fields);
    return outcome;
  }

  Outcome compact(const Request& request) {
    etcdserverpb::CompactionRequest message;
    if (!decode(request, message)) return etcd::errors::kUndecodableEntry.status();
    Outcome outcome;
    UniqueFunction<void()> done = [] {};
    if (message.physical() && parts_.complete_later) {
      outcome.deferred = true;
      done = [&store = parts_.store, &backend = parts_.backend, complete = parts_.complete_later,
              id = request.id] {
        Outcome later;
        later.status = backend.damage();  // which ends a compaction early
        later.revision = store.view()->revision();
        complete(id, std::move(later));
      };
    }
    GATEHOUSE_RETURN_IF_ERROR(parts_.store.compact(message.revision(), std::move(done)));
    return outcome;
  }

  Outcome lease_grant(const Request& request) {
    etcdserverpb::LeaseGrantRequest message;
    if (!decode(request, message)) return etcd::errors::kUndecodableEntry.status();
    Result<int64_t> ttl =
        parts_.lessor.grant(parts_.backend.writer(), message.id(), message.ttl());
    if (!ttl.ok()) return ttl.status();
    Outcome outcome;
    codec::append_int64_field(outcome.fields, etcd::fields::LeaseGrantResponse::kID, message.id());
    codec::append_int64_field(outcome.fields, etcd::fields::LeaseGrantResponse::kTTL, *ttl);
    return outcome;
  }

  // The lease's keys go in one transaction, in their order; a lease without keys changes no
  // revision.
  Outcome lease_revoke(const Request& request) {
    etcdserverpb::LeaseRevokeRequest message;
    if (!decode(request, message)) return etcd::errors::kUndecodableEntry.status();
    if (!parts_.lessor.exists(message.id())) return etcd::errors::kLeaseNotFound.status();
    if (auto key = parts_.lessor.first_key(message.id(), {})) {
      const std::unique_ptr<mvcc::WriteTxn> txn = parts_.store.write();
      for (; key; key = parts_.lessor.first_key(message.id(), key->append(1, '\0'))) {
        txn->delete_range(*key, {});
      }
      txn->finish();
    }
    GATEHOUSE_RETURN_IF_ERROR(parts_.lessor.revoke(parts_.backend.writer(), message.id()));
    return Outcome();
  }

  Outcome lease_checkpoint(const Request& request) {
    etcdserverpb::LeaseCheckpointRequest message;
    if (!decode(request, message)) return etcd::errors::kUndecodableEntry.status();
    const bool durable = parts_.durable_checkpoints || cluster_keeps_checkpoints();
    for (const etcdserverpb::LeaseCheckpoint& checkpoint : message.checkpoints()) {
      // A lease that went meanwhile needs none.
      parts_.lessor.checkpoint(parts_.backend.writer(), checkpoint.id(), checkpoint.remaining_ttl(),
                               durable);
    }
    return Outcome();
  }

  // Members of before 3.6 might not read such a lease's row.
  bool cluster_keeps_checkpoints() const {
    constexpr membership::Release kSince{3, 6, 0};
    const auto release = membership::parse_release(parts_.cluster.members()->version);
    return release && *release >= kSince;
  }

  Outcome alarm(const Request& request) {
    etcdserverpb::AlarmRequest message;
    if (!decode(request, message)) return etcd::errors::kUndecodableEntry.status();
    const alarm::Alarm wanted{message.memberid(), static_cast<int32_t>(message.alarm())};
    std::vector<alarm::Alarm> alarms;
    switch (message.action()) {
      case etcdserverpb::AlarmRequest::GET:
        alarms = parts_.alarms.list(wanted.type, wanted.member);
        break;
      case etcdserverpb::AlarmRequest::ACTIVATE:
        if (wanted.type == alarm::kNone) break;
        parts_.alarms.activate(parts_.backend.writer(), wanted);
        alarms.push_back(wanted);
        break;
      case etcdserverpb::AlarmRequest::DEACTIVATE:
        if (parts_.alarms.deactivate(parts_.backend.writer(), wanted)) alarms.push_back(wanted);
        break;
      default:
        break;
    }
    Outcome outcome;
    for (const alarm::Alarm& each : alarms) {
      codec::append_bytes_field(outcome.fields, etcd::fields::AlarmResponse::kAlarms,
                                schema::alarm_key(each));
    }
    return outcome;
  }

  Outcome cluster(const Request& request) {
    backend::Writer& writer = parts_.backend.writer();
    if (request.kind == Kind::kClusterVersionSet) {
      membershippb::ClusterVersionSetRequest message;
      if (!decode(request, message)) return etcd::errors::kUndecodableEntry.status();
      GATEHOUSE_RETURN_IF_ERROR(parts_.cluster.set_version(writer, message.ver()));
      // The storage follows the cluster: nothing of ours depends on it, other versions ask for it.
      // Not to the version that a cluster has until all its members have answered.
      const auto version = membership::parse_release(message.ver());
      if (version && *version != membership::kUndecided) {
        membership::put_storage_version(writer, *version);
      }
    } else if (request.kind == Kind::kClusterMemberAttrSet) {
      membershippb::ClusterMemberAttrSetRequest message;
      if (!decode(request, message)) return etcd::errors::kUndecodableEntry.status();
      parts_.cluster.set_attributes(writer, message.member_id(),
                                    message.member_attributes().name(),
                                    {message.member_attributes().client_urls().begin(),
                                     message.member_attributes().client_urls().end()});
    } else {
      membershippb::DowngradeInfoSetRequest message;
      if (!decode(request, message)) return etcd::errors::kUndecodableEntry.status();
      parts_.cluster.set_downgrade(
          writer, {message.enabled(), message.enabled() ? message.ver() : std::string()});
    }
    return Outcome();
  }

  const Parts parts_;
};

}  // namespace

std::unique_ptr<Applier> backend_layer(const Parts& parts) {
  return std::make_unique<BackendLayer>(parts);
}

}  // namespace gatehouse::apply
