#include "member/replica/member_duties.h"

#include <utility>

#include "common/base/check.h"
#include "common/base/hex.h"
#include "common/base/utf8.h"
#include "member/membership/release.h"
#include "member/schema/member_json.h"
#include "proto/membership.pb.h"
#include "proto/rpc.pb.h"

namespace gatehouse::replica {

MemberDuties::MemberDuties(Lane& lane, const Options& options, lease::Lessor& lessor,
                           alarm::AlarmStore& alarms, membership::Cluster& cluster,
                           const auth::Store& users, Host& host, log::Logger logger)
    : lane_(lane),
      options_(options),
      lessor_(lessor),
      alarms_(alarms),
      cluster_(cluster),
      users_(users),
      host_(host),
      logger_(std::move(logger)),
      publish_timer_(lane.executor(), [this] { publish(); }),
      lease_timer_(lane.executor(), [this] { scan_leases(); }),
      version_timer_(lane.executor(), [this] { check_version(); }) {}

void MemberDuties::start() { publish(); }

uint64_t MemberDuties::propose(apply::Kind kind, const google::protobuf::MessageLite& message,
                               Lane::Done done) {
  const std::string body = message.SerializeAsString();
  apply::Request request;
  request.kind = kind;
  request.body = body;
  return lane_.propose(request, std::move(done));
}

void MemberDuties::publish() {
  membershippb::ClusterMemberAttrSetRequest message;
  message.set_member_id(options_.member_id);
  // etcd 3.7 exits on an entry with invalid UTF-8.
  message.mutable_member_attributes()->set_name(replace_invalid_utf8(options_.name));
  for (const std::string& url : options_.client_urls) {
    message.mutable_member_attributes()->add_client_urls(replace_invalid_utf8(url));
  }
  CHECK(message.MergeFromString(host_.announcement()));  // kept as unknown fields
  publishing_ =
      propose(apply::Kind::kClusterMemberAttrSet, message, [this](const apply::Outcome& outcome) {
        publishing_ = 0;
        published_ = outcome.status.ok();
        if (published_) {
          options_.on_published();
          return host_.on_ready();
        }
        LOG_WARN(logger_, "failed to publish local member to cluster through raft",
                 {"error", outcome.status.message()});
        publish_timer_.arm(options_.election_timeout_ms);
      });
}

void MemberDuties::on_restored() {
  if (publishing_ == 0) return;
  lane_.cancel(publishing_);
  publish();
}

void MemberDuties::on_leading() {
  leading_ = true;
  lessor_.promote(options_.election_timeout_ms);
  lease_timer_.arm(lease::kExpiryScanMs);
  version_timer_.arm(0);
}

void MemberDuties::on_not_leading() {
  leading_ = false;
  lane_.cancel_read(std::exchange(confirming_, 0));
  lessor_.demote();
  lease_timer_.cancel();
  version_timer_.cancel();
}

void MemberDuties::scan_leases() {
  if (!leading_) return;
  lease_timer_.arm(lease::kExpiryScanMs);
  revoke_expired();
  if (options_.checkpoint_leases) checkpoint_leases();
}

void MemberDuties::revoke_expired() {
  if (confirming_ != 0 || revokes_under_way_ > 0) return;
  std::vector<lease::LeaseId> expired = lessor_.expired(lease::kExpiredPerScan);
  if (expired.empty()) return;
  // A member that was paused or cut off may only believe that it leads. The renewals have then gone
  // to its successor, to which the revocations would be forwarded as well.
  confirming_ = lane_.read_index([this, expired = std::move(expired)](const Status& status) {
    confirming_ = 0;
    if (!status.ok()) return;  // the lessor hands them out again
    host_.on_leases_expired(expired.size());
    for (const lease::LeaseId each : expired) revoke(each);
  });
}

void MemberDuties::revoke(int64_t lease) {
  etcdserverpb::LeaseRevokeRequest message;
  message.set_id(lease);
  const std::string body = message.SerializeAsString();
  apply::Request request;
  request.kind = apply::Kind::kLeaseRevoke;
  request.body = body;
  if (users_.enabled()) {
    // Whoever's lease it was: members let nobody else end it.
    request.username = auth::kRoot;
    request.auth_revision = users_.revision();
  }
  ++revokes_under_way_;
  lane_.propose(request, [this, lease](const apply::Outcome& outcome) {
    --revokes_under_way_;
    if (!outcome.status.ok() && outcome.status.code() != StatusCode::kNotFound) {
      LOG_WARN_LIMITED(logger_, "failed to revoke an expired lease", {"lease", lease},
                       {"error", outcome.status.message()});
    } else {
      revoke_expired();
    }
  });
}

void MemberDuties::checkpoint_leases() {
  const auto due = lessor_.due_checkpoints(lease::kCheckpointsPerEntry);
  if (due.empty()) return;
  etcdserverpb::LeaseCheckpointRequest message;
  for (const lease::Lessor::Checkpoint& each : due) {
    etcdserverpb::LeaseCheckpoint* checkpoint = message.add_checkpoints();
    checkpoint->set_id(each.id);
    checkpoint->set_remaining_ttl(each.remaining);
  }
  // One that is lost costs a little longer life of a lease.
  propose(apply::Kind::kLeaseCheckpoint, message, [](apply::Outcome) {});
  // A renewal on another loop clears the checkpoint; that entry must come after this one.
  lane_.flush();
}

void MemberDuties::check_version() {
  if (!leading_) return;
  version_timer_.arm(kVersionCheckMs);
  if (version_under_way_) return;
  const std::string next = membership::next_version(*cluster_.members(), host_.lowest_version());
  if (next.empty()) return;
  membershippb::ClusterVersionSetRequest message;
  message.set_ver(next);
  version_under_way_ = true;
  propose(apply::Kind::kClusterVersionSet, message, [this](apply::Outcome outcome) {
    version_under_way_ = false;
    if (!outcome.status.ok()) {
      LOG_WARN(logger_, "failed to update cluster version", {"error", outcome.status.message()});
    }
  });
}

void MemberDuties::raise_no_space() {
  if (!alarms_.any(alarm::kNoSpace)) raise({options_.member_id, alarm::kNoSpace});
}

void MemberDuties::raise_corrupt(uint64_t member) {
  if (alarms_.list(alarm::kCorrupt, member).empty()) raise({member, alarm::kCorrupt});
}

void MemberDuties::raise(const alarm::Alarm& alarm) {
  if (!raising_.insert(alarm).second) return;
  etcdserverpb::AlarmRequest message;
  message.set_action(etcdserverpb::AlarmRequest::ACTIVATE);
  message.set_memberid(alarm.member);
  message.set_alarm(static_cast<etcdserverpb::AlarmType>(alarm.type));
  LOG_WARN(logger_,
           alarm.type == alarm::kNoSpace
               ? "the database is over its quota: raising the NOSPACE alarm"
               : "the database is corrupt: raising the CORRUPT alarm",
           {"member-id", to_hex(alarm.member)});
  propose(apply::Kind::kAlarm, message, [this, alarm](apply::Outcome outcome) {
    raising_.erase(alarm);
    if (!outcome.status.ok()) {
      LOG_WARN(logger_, "failed to raise alarm", {"error", outcome.status.message()});
    }
  });
}

}  // namespace gatehouse::replica
