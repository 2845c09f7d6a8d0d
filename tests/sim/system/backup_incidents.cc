#include "tests/sim/system/backup_incidents.h"

#include <algorithm>
#include <functional>
#include <string>
#include <vector>

#include "tests/sim/system/backup_checks.h"

namespace gatehouse::system_sim {
namespace {

void forbid_for(Deployment& deployment, const std::string& what,
                const std::function<bool()>& condition, uint64_t for_ms = 15'000) {
  if (deployment.wait_until(for_ms, condition)) deployment.world().kernel.fail_safety(what);
}

void wipe_all(Deployment& deployment) {
  deployment.dismiss_clients();
  for (MemberHost& member : deployment.world().members) {
    deployment.kill(member);
    member.replace_disk(empty_disk());
  }
}

// The wiped members found a cluster without --backup-to. They are restarted with it, and are
// written to beyond the former revision.
void start_empty_cluster(Deployment& deployment) {
  World& world = deployment.world();
  const auto revision = static_cast<uint64_t>(world.history().revision());
  world.ledger.restore(1);
  for (MemberHost& member : world.members) {
    deployment.start(member, /*join=*/false, {"--backup-to="});
  }
  deployment.require("an empty cluster",
                     [&] { return std::ranges::all_of(world.members, &MemberHost::ready); });
  for (MemberHost& member : world.members) deployment.kill(member);
  deployment.repair();
  deployment.write_directly(revision + 50);
}

void require_metric(Deployment& deployment, const std::string& name) {
  deployment.require(name + " to rise", [&] {
    deployment.wait(1000);  // a scrape is expensive
    return std::ranges::any_of(deployment.world().members, [&](const MemberHost& member) {
      return member.running() && member.metric(name) > 0;
    });
  });
}

// Whether every snapshot that is in the bucket now is still there when the function is called.
std::function<bool()> snapshots_kept(Bucket& bucket) {
  std::vector<std::string> paths;
  for (const backup::Generation& generation : catalog_of(bucket.objects())) {
    for (const auto& each : generation.snapshots) paths.push_back(each.path(generation.name));
  }
  return [&bucket, paths] {
    return std::ranges::all_of(paths,
                               [&](const auto& path) { return bucket.objects().contains(path); });
  };
}

void copied_backup_flag(Deployment& deployment) {
  deployment.wait(5000);
  const auto kept = snapshots_kept(deployment.world().bucket);
  deployment.add_member_flags({"--initial-cluster-token=test", "--backup-retention=1s"});
  wipe_all(deployment);
  start_empty_cluster(deployment);
  forbid_for(deployment, "another cluster pruned the backup", std::not_fn(kept));
}

void all_volumes_lost(Deployment& deployment) {
  Bucket& bucket = deployment.world().bucket;
  std::vector<std::string> heads;
  for (const backup::Generation& generation : catalog_of(bucket.objects())) {
    if (!generation.snapshots.empty()) heads.push_back(backup::head_path(generation.name));
  }
  wipe_all(deployment);
  auto& members = deployment.world().members;
  for (MemberHost& member : members) deployment.start(member, /*join=*/false, {"--autopilot"});
  forbid_for(deployment, "a cluster was founded over its own backup",
             [&] { return std::ranges::any_of(members, &MemberHost::running); });
  for (MemberHost& member : members) deployment.kill(member);
  start_empty_cluster(deployment);
  const auto exists = [&](const std::string& path) { return bucket.objects().contains(path); };
  const auto deleted = [&] { return std::ranges::none_of(heads, exists); };
  forbid_for(deployment, "the last backup of the lost data was deleted", deleted, 90'000);
}

void stalled_upload(Deployment& deployment) {
  World& world = deployment.world();
  const std::string value(deployment.quota_bytes() / 32, 'v');
  const auto churn = [&](const std::string& failure) {
    for (int i = 0; i < 80; ++i) {
      deployment.put("churn/" + std::to_string(i % 4), value, "database space exceeded");
      deployment.compact();
      const auto full = [&] { return world.members.front().has_alarm(); };
      forbid_for(deployment, failure, full, 50);
    }
  };
  churn("the load alone exceeds the quota");
  world.bucket.set_fault(Bucket::Fault::kStalledParts);
  churn("a stalled upload caused NOSPACE");
}

void deleted_part(Deployment& deployment) {
  std::erase_if(deployment.world().bucket.objects(), [](const auto& object) {
    return object.first.find("/parts/") != std::string::npos;
  });
  Kernel& kernel = deployment.world().kernel;
  const uint64_t deleted_ms = kernel.unix_ms();
  deployment.dismiss_clients();
  require_metric(deployment, "gatehouse_backup_damage_timestamp_seconds");
  deployment.wait(5000);
  require_metric(deployment, "gatehouse_backup_revision");
  check_backup_restores(deployment.world(), deleted_ms);
}

void clock_jump(Deployment& deployment) {
  deployment.wait(5000);
  constexpr uint64_t kJumpMs = uint64_t{48} * 3'600'000;
  for (const uint64_t jump_ms : {kJumpMs, 0 - 2 * kJumpMs}) {
    deployment.world().kernel.advance_wall_clock(jump_ms);
    deployment.wait(5000);
  }
  deployment.await_recovery();
  check_backup_restores(deployment.world(), 0);
}

void missing_credentials(Deployment& deployment) {
  World& world = deployment.world();
  world.promised_from_ms = kNever;
  world.bucket.set_fault(Bucket::Fault::kNoCredentials);
  for (MemberHost& member : world.members) deployment.kill(member);
  for (MemberHost& member : world.members) deployment.start(member);
  deployment.write_directly(3);
  require_metric(deployment, "gatehouse_backup_failures_total");
  deployment.repair();
  deployment.await_recovery();
  require_metric(deployment, "gatehouse_backup_revision");
  check_backup_restores(world, 0);
}

constexpr Deployment::Options kLongRetention{.backup = true, .backup_retention_s = 3600};

constexpr BackupIncident kBackupIncidents[] = {
    {"copied backup flag", copied_backup_flag, kLongRetention},
    {"all volumes lost", all_volumes_lost, {.backup = true}},
    {"stalled upload", stalled_upload, {.quota = true, .backup = true}},
    {"deleted part", deleted_part, {.backup = true, .backup_interval_s = 3600}},
    {"clock jump", clock_jump, kLongRetention},
    {"missing credentials", missing_credentials, {.backup = true}},
};

}  // namespace

std::span<const BackupIncident> backup_incidents() { return kBackupIncidents; }

}  // namespace gatehouse::system_sim
