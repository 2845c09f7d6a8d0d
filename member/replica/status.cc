#include "member/replica/status.h"

#include <algorithm>

#include "etcd/errors.h"
#include "proto/rpc.pb.h"

namespace gatehouse::replica {

std::string status_fields(const StatusFacts& facts) {
  const Progress& progress = facts.progress;
  etcdserverpb::StatusResponse response;
  response.set_version(std::string(facts.version));
  // The quota counts writes that are not committed yet, so a proxy must see them to stop in time.
  const uint64_t in_use = facts.backend.expected_in_use_bytes();
  response.set_dbsize(static_cast<int64_t>(std::max(facts.backend.size_bytes(), in_use)));
  response.set_dbsizeinuse(static_cast<int64_t>(in_use));
  response.set_dbsizequota(static_cast<int64_t>(facts.quota_bytes));
  response.set_leader(progress.leader);
  response.set_raftindex(progress.committed);
  response.set_raftterm(progress.term);
  response.set_raftappliedindex(progress.applied);
  response.set_islearner(progress.is_learner);
  const auto members = facts.cluster.members();
  response.set_storageversion(members->version);
  response.mutable_downgradeinfo()->set_enabled(members->downgrade.enabled);
  response.mutable_downgradeinfo()->set_targetversion(members->downgrade.target);
  if (progress.leader == 0) response.add_errors(std::string(etcd::errors::kNoLeader.text));
  if (progress.stopped()) response.add_errors(progress.stopped_error().message());
  if (progress.files_deleted) response.add_errors(progress.files_deleted_error().message());
  if (progress.left_raft() || progress.files_deleted) {
    // Proxies and peers avoid a member that has an error with this beginning.
    response.add_errors("disk stalled (as reported to proxies; the cause is in the other error)");
  } else if (const Status disk = progress.disk_health(facts.now_ms); !disk.ok()) {
    response.add_errors(disk.message());
  }
  if (const Damage& damage = progress.damage; damage.found) {
    response.add_errors(damage.message + std::string(damage.leaving ? Damage::kLeavingSuffix : ""));
  }
  for (const alarm::Alarm& each : facts.alarms.list()) {
    response.add_errors(
        "memberID:" + std::to_string(each.member) +
        " alarm:" + etcdserverpb::AlarmType_Name(static_cast<etcdserverpb::AlarmType>(each.type)));
  }
  return response.SerializeAsString();
}

}  // namespace gatehouse::replica
