// Maintenance: the state of this member, and what operators do to it.
#include <chrono>
#include <memory>
#include <string>
#include <utility>

#include "common/codec/crc32c.h"
#include "etcd/errors.h"
#include "member/api/services.h"
#include "member/api/snapshot_stream.h"
#include "member/api/unary.h"
#include "member/membership/release.h"
#include "member/replica/status.h"
#include "member/schema/meta.h"
#include "proto/membership.pb.h"
#include "proto/rpc.pb.h"

namespace gatehouse::api {

namespace {

constexpr const char* kMaintenanceService = "etcdserverpb.Maintenance";

class Alarm final : public Unary {
 public:
  using Unary::Unary;

 private:
  void run() override {
    etcdserverpb::AlarmRequest message;
    if (!parse_or_fail(message)) return;
    const bool asks = message.action() == etcdserverpb::AlarmRequest::GET;
    const Status allowed = context().callers.check(call(), asks ? Access::kUser : Access::kAdmin);
    allowed.ok() ? propose(apply::Kind::kAlarm, request()) : fail(allowed);
  }
};

class GetStatus final : public Unary {
 public:
  using Unary::Unary;

 private:
  void run() override {
    std::string fields = replica::status_fields(
        {context().lane.progress(), context().backend, context().cluster, context().alarms,
         context().limits.quota_bytes, context().version, context().lane.executor().now_ms()});
    if (request() == etcd::kStatusRequestWithHistory) {
      etcd::append_status_history(fields, context().cluster.history());
      etcd::append_status_conditions(fields, context().lane.progress().conditions.all());
    }
    answer(context().views.get()->revision(), fields);
  }
};

class Defragment final : public Unary {
 public:
  using Unary::Unary;

 private:
  void run() override {
    // The result would replace whatever file is at that path now.
    if (const replica::Progress& progress = context().lane.progress(); progress.files_deleted) {
      return fail(progress.files_deleted_error());
    }
    LOG_INFO(context().logger, "starting defragment");
    const auto result = std::make_shared<Status>();
    run_in_background(
        [&backend = context().backend, result] { *result = backend.defragment(); },
        [this, result] {
          if (!result->ok()) {
            LOG_WARN(context().logger, "failed to defragment", {"error", result->message()});
            return fail(*result);
          }
          LOG_INFO(context().logger, "finished defragment");
          context().operations.refresh_view();
          respond("");  // no header, in etcd neither
        });
  }
};

// Over the whole database but for what differs between members that agree.
Result<uint32_t> hash_of(const backend::Backend& backend) {
  static constexpr backend::Bucket kByName[] = {
      backend::Bucket::kAlarm,     backend::Bucket::kAuth,    backend::Bucket::kAuthRoles,
      backend::Bucket::kAuthUsers, backend::Bucket::kCluster, backend::Bucket::kKey,
      backend::Bucket::kLease,     backend::Bucket::kMembers, backend::Bucket::kMembersRemoved,
      backend::Bucket::kMeta};
  uint32_t crc = 0;
  const std::unique_ptr<backend::Reader> reader = backend.read();
  for (const backend::Bucket bucket : kByName) {
    crc = codec::crc32c(backend::bucket_name(bucket), crc);
    reader->scan(bucket, {}, {}, [&](std::string_view key, std::string_view value) {
      if (bucket == backend::Bucket::kMeta &&
          (key == schema::kConsistentIndex || key == schema::kTerm ||
           key == schema::kStorageVersion)) {
        return true;
      }
      crc = codec::crc32c(value, codec::crc32c(key, crc));
      return true;
    });
  }
  GATEHOUSE_RETURN_IF_ERROR(reader->damage());
  return crc;
}

class Hash final : public Unary {
 public:
  using Unary::Unary;

 private:
  void run() override {
    const auto result = std::make_shared<Result<uint32_t>>(0U);
    run_in_background(
        [&backend = context().backend, duration = context().hash_duration, result] {
          const auto start = std::chrono::steady_clock::now();
          *result = hash_of(backend);
          duration.observe(std::chrono::steady_clock::now() - start);
        },
        [this, result] {
          if (!result->ok()) return fail(result->status());
          etcdserverpb::HashResponse response;
          response.set_hash(**result);
          answer(context().views.get()->revision(), response.SerializeAsString());
        });
  }
};

class HashKv final : public Unary {
 public:
  using Unary::Unary;

 private:
  void run() override {
    etcdserverpb::HashKVRequest message;
    if (!parse_or_fail(message)) return;
    const auto result =
        std::make_shared<Result<mvcc::HashResult>>(internal_error("the hash was not computed"));
    run_in_background([&store = context().store, revision = message.revision(),
                       result] { *result = store.hash_kv(revision); },
                      [this, result] {
                        if (!result->ok()) return fail(result->status());
                        etcdserverpb::HashKVResponse response;
                        response.set_hash((*result)->hash);
                        response.set_compact_revision((*result)->compact_revision);
                        response.set_hash_revision((*result)->revision);
                        answer(context().views.get()->revision(), response.SerializeAsString());
                      });
  }
};

class MoveLeader final : public Unary {
 public:
  using Unary::Unary;

 private:
  void run() override {
    etcdserverpb::MoveLeaderRequest message;
    if (!parse_or_fail(message)) return;
    if (!context().lane.progress().is_leader) return fail(etcd::errors::kNotLeader.status());
    const Status allowed = context().cluster.check_transferee(message.targetid());
    if (!allowed.ok()) return fail(allowed);
    context().operations.move_leader(context().lane, message.targetid(),
                                     lifetime().guard([this](const Status& status) {
                                       if (!status.ok()) return fail(status);
                                       respond("");  // no header, in etcd neither
                                     }));
  }
};

class Downgrade final : public Unary {
 public:
  using Unary::Unary;

 private:
  void run() override {
    if (!parse_or_fail(message_)) return;
    switch (message_.action()) {
      case etcdserverpb::DowngradeRequest::VALIDATE:
      case etcdserverpb::DowngradeRequest::ENABLE:
      case etcdserverpb::DowngradeRequest::CANCEL:
        return read_index();
      default:
        return fail(etcd::errors::kUnknownMethod.status());
    }
  }

  void on_readable() override {
    const auto members = context().cluster.members();
    if (message_.action() == etcdserverpb::DowngradeRequest::CANCEL) {
      // That none is under way is no error to etcd's clients.
      if (!members->downgrade.enabled) return answer_version();
      return propose_info(false, "");
    }
    const Result<std::string> target = membership::check_downgrade(*members, message_.version());
    if (!target.ok()) return fail(target.status());
    if (message_.action() == etcdserverpb::DowngradeRequest::VALIDATE) return answer_version();
    propose_info(true, *target);
  }

  void propose_info(bool enabled, const std::string& version) {
    membershippb::DowngradeInfoSetRequest info;
    info.set_enabled(enabled);
    info.set_ver(version);
    propose(apply::Kind::kDowngradeInfoSet, info.SerializeAsString());
  }

  void on_outcome(apply::Outcome outcome) override {
    if (!outcome.status.ok()) return fail(outcome.status);
    answer_version();
  }

  void answer_version() {
    etcdserverpb::DowngradeResponse response;
    response.set_version(context().cluster.members()->version);
    answer(context().views.get()->revision(), response.SerializeAsString());
  }

  etcdserverpb::DowngradeRequest message_;
};

}  // namespace

void add_maintenance(rpc::Server& server, Context& context) {
  add_method<Alarm>(server, context, kMaintenanceService, "Alarm");
  add_method<GetStatus>(server, context, kMaintenanceService, "Status");
  add_method<Defragment>(server, context, kMaintenanceService, "Defragment");
  add_method<Hash>(server, context, kMaintenanceService, "Hash");
  add_method<HashKv>(server, context, kMaintenanceService, "HashKV");
  add_method<MoveLeader>(server, context, kMaintenanceService, "MoveLeader");
  add_method<Downgrade>(server, context, kMaintenanceService, "Downgrade");
  add_method<SnapshotStream>(server, context, kMaintenanceService, "Snapshot",
                             rpc::MethodKind::kServerStream);
}

}  // namespace gatehouse::api
