#include "tests/sim/system/known_faults.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/system/backup_checks.h"

namespace gatehouse::system_sim {
namespace {

void forbid(Deployment& deployment, const std::string& what, const std::function<bool()>& condition,
            uint64_t for_ms = 15'000) {
  if (deployment.wait_until(for_ms, condition)) deployment.world().kernel.fail_safety(what);
}

Disk detach_volume(Deployment& deployment, MemberHost& member) {
  deployment.kill(member);
  Disk volume = member.copy_disk();
  member.replace_disk(empty_disk());
  return volume;
}

// All members start on empty directories, and are written to beyond the former revision. Returns
// the former volumes.
std::vector<Disk> found_by_accident(Deployment& deployment) {
  World& world = deployment.world();
  deployment.dismiss_clients();
  std::vector<Disk> volumes;
  volumes.reserve(world.members.size());
  for (MemberHost& member : world.members) volumes.push_back(detach_volume(deployment, member));
  const auto revision = static_cast<uint64_t>(world.history().revision());
  world.ledger.restore(1);
  deployment.repair();
  deployment.write_directly(revision + 50);
  return volumes;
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
  found_by_accident(deployment);
  forbid(deployment, "another cluster pruned the backup", std::not_fn(kept));
}

void all_volumes_lost(Deployment& deployment) {
  Bucket& bucket = deployment.world().bucket;
  std::vector<std::string> heads;
  for (const backup::Generation& generation : catalog_of(bucket.objects())) {
    if (!generation.snapshots.empty()) heads.push_back(backup::head_path(generation.name));
  }
  found_by_accident(deployment);
  const auto exists = [&](const std::string& path) { return bucket.objects().contains(path); };
  const auto deleted = [&] { return std::ranges::none_of(heads, exists); };
  forbid(deployment, "the last backup of the lost data was deleted", deleted, 90'000);
}

void stalled_upload(Deployment& deployment) {
  World& world = deployment.world();
  const std::string value(deployment.quota_bytes() / 32, 'v');
  const auto churn = [&](const std::string& failure) {
    for (int i = 0; i < 80; ++i) {
      deployment.put("churn/" + std::to_string(i % 4), value, "database space exceeded");
      deployment.compact();
      const auto full = [&] { return world.members.front().has_alarm(); };
      forbid(deployment, failure, full, 50);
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
  deployment.dismiss_clients();
  deployment.wait(90'000);
  check_backup_restores(deployment.world(), 0);
}

void clock_jump(Deployment& deployment) {
  deployment.wait(5000);
  deployment.world().kernel.advance_wall_clock(uint64_t{48} * 3'600'000);
  deployment.wait(5000);
}

constexpr Deployment::Options kLongRetention{.backup = true, .backup_retention_s = 3600};

constexpr KnownFault kKnownFaults[] = {
    {"copied backup flag", "another cluster pruned", copied_backup_flag, kLongRetention},
    {"all volumes lost", "lost data was deleted", all_volumes_lost, {.backup = true}},
    {"stalled upload", "caused NOSPACE", stalled_upload, {.quota = true, .backup = true}},
    {"deleted part", "does not restore", deleted_part, {.backup = true, .backup_interval_s = 3600}},
    {"clock jump", "within the retention", clock_jump, kLongRetention},
};

}  // namespace

std::span<const KnownFault> known_faults() { return kKnownFaults; }

}  // namespace gatehouse::system_sim
