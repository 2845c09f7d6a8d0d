// Members that start without their volume, or on another one.
#include <map>
#include <utility>

#include "tests/sim/system/history_incidents.h"

namespace gatehouse::system_sim {
namespace {

// Longer than a proxy waits for an election.
constexpr uint64_t kProxyObservationMs = 14'000;

// Keeps the volumes of members that start without them.
class Unmounted {
 public:
  explicit Unmounted(Deployment& deployment) : deployment_(deployment) {}

  void unmount(MemberHost& member) {
    deployment_.kill(member);
    volumes_[&member] = member.copy_disk();
    member.replace_disk(empty_disk());
    deployment_.world().strangers.insert(member.host());
  }

  void remount_and_finish() {
    for (MemberHost& member : deployment_.world().members) {
      if (!volumes_.contains(&member)) continue;
      deployment_.kill(member);
      member.replace_disk(std::move(volumes_.at(&member)));
    }
    deployment_.world().strangers.clear();
    deployment_.finish();
  }

 private:
  Deployment& deployment_;
  std::map<MemberHost*, Disk> volumes_;
};

void require_founder_to_stop(Deployment& deployment, const MemberHost& founder) {
  deployment.wait(1500);
  if (deployment.wait_until(3000, [&] { return founder.has_leader(); })) {
    deployment.world().kernel.fail_safety("an empty founder serves beside its cluster");
  }
  require_condition(deployment, founder, "second_founding");
}

}  // namespace

void founder_wiped_beside_its_cluster(Deployment& deployment) {
  World& world = deployment.world();
  MemberHost& founder = world.members.front();
  const bool restored = world.kernel.one_in(2);
  if (restored) restore_with_a_bump(deployment);  // which changes the cluster ID
  if (world.members.size() == 2) world.promised_from_ms = kNever;
  Unmounted volumes(deployment);
  volumes.unmount(founder);
  deployment.wait(world.kernel.between(0, 3000));
  deployment.start(founder);
  const auto require_waiting = [&] {
    if (deployment.wait_until(4000, [&] { return !founder.joining(); }) ||
        *founder.disk().exists("/data")) {
      world.kernel.fail_safety("an empty member founded a cluster although a caller lists it");
    }
  };
  require_waiting();
  deployment.isolate(founder);
  require_waiting();
  if (world.kernel.one_in(2)) {
    world.promised_from_ms = kNever;
    deployment.kill(founder);
    world.kernel.sockets().heal();
    deployment.start(founder, /*join=*/false, {"--initial-cluster-token=another"});
    // After a restore, a founder's token often differs from its cluster's.
    if (restored) {
      require_waiting();
    } else {
      deployment.require("a founding with a new token", [&] { return founder.ready(); });
    }
  }
  volumes.remount_and_finish();
}

void founder_returns_first_and_empty(Deployment& deployment) {
  World& world = deployment.world();
  MemberHost& founder = world.members.front();
  world.promised_from_ms = kNever;
  for (MemberHost& member : world.members) deployment.kill(member);
  Unmounted volumes(deployment);
  volumes.unmount(founder);
  deployment.start(founder);
  deployment.require("a second founding", [&] { return founder.ready(); });
  deployment.wait(world.kernel.between(0, kProxyObservationMs));
  deployment.repair();
  require_founder_to_stop(deployment, founder);
  deployment.await_clients();
  volumes.remount_and_finish();
}

void founder_is_reset_while_its_peer_is_off(Deployment& deployment) {
  World& world = deployment.world();
  MemberHost& founder = world.members.front();
  MemberHost& peer = world.members.back();
  deployment.dismiss_clients();
  // A suspended peer still believes that it has a leader when it resumes.
  if (world.kernel.one_in(2)) {
    world.kernel.freeze(peer.host(), true);
  } else {
    deployment.kill(peer);
  }
  Unmounted(deployment).unmount(founder);
  deployment.start(founder);
  deployment.require("a new cluster", [&] { return founder.ready(); });
  deployment.wait(world.kernel.between(0, 3000));
  const auto require_service = [&] {
    if (deployment.wait_until(5000, [&] { return !founder.has_leader(); })) {
      world.kernel.fail_safety("a forgotten member stopped the new cluster");
    }
  };
  world.kernel.freeze(peer.host(), false);
  deployment.start(peer);
  require_service();
  require_condition(deployment, founder, "foreign_peer");
  require_condition(deployment, peer, "other_history");

  // The peer becomes a quorum of its own, and stops calling.
  deployment.kill(peer);
  world.strangers.insert(peer.host());
  deployment.start(peer, /*join=*/false, {"--force-new-cluster"});
  require_service();
}

// The members with data are cut off at first, or they would stop the founding.
void majority_founds_another_cluster(Deployment& deployment) {
  World& world = deployment.world();
  world.promised_from_ms = kNever;
  Unmounted volumes(deployment);
  for (MemberHost& member : world.members) {
    if (member.host() <= world.members.size() / 2 + 1) {
      volumes.unmount(member);
    } else {
      deployment.isolate(member);
    }
  }
  for (MemberHost& member : world.members) deployment.start(member);
  deployment.require("another cluster", [&] { return world.members.front().ready(); });
  deployment.wait(1000);
  world.kernel.sockets().heal();
  deployment.wait(kProxyObservationMs);
  require_condition(deployment, world.members.back(), "other_history");
  volumes.remount_and_finish();
}

void swapped_volumes(Deployment& deployment) {
  World& world = deployment.world();
  world.promised_from_ms = kNever;
  MemberHost& first = deployment.victim();
  MemberHost& second = *deployment.others(first).front();
  const auto swap = [&] {
    deployment.kill(first);
    deployment.kill(second);
    Disk volume = first.copy_disk();
    first.replace_disk(second.copy_disk());
    second.replace_disk(std::move(volume));
  };
  swap();
  if (world.kernel.one_in(2)) {
    first.recreate_files();
    second.recreate_files();
  }
  if (world.kernel.one_in(2)) {
    for (MemberHost& member : world.members) deployment.kill(member);
  }
  deployment.repair();
  deployment.await_clients();
  swap();
  deployment.finish();
}

void renamed_directories(Deployment& deployment) {
  World& world = deployment.world();
  world.promised_from_ms = kNever;
  const auto rename = [&world](const char* from, const char* to) {
    for (MemberHost& member : world.members) {
      const Status renamed = member.disk().rename(from, to);
      CHECK(renamed.ok());
    }
  };
  rename("/data/member", "/data/renamed");
  require_condition(deployment, world.members.front(), "files_deleted");
  deployment.wait(world.kernel.between(0, 6000));
  rename("/data/renamed", "/data/member");
  deployment.finish();
}

void restore_with_a_bump(Deployment& deployment) {
  World& world = deployment.world();
  MemberHost& source = deployment.any_member();
  const int64_t revision = source.store().view()->revision();
  const std::string backup = save_backup(source.backend());
  deployment.wait(world.kernel.between(0, 3000));
  world.promised_from_ms = kNever;
  for (MemberHost& member : world.members) deployment.kill(member);
  deployment.restore(backup, revision, /*new_token=*/world.kernel.one_in(2), /*bump=*/1000);
  deployment.finish();
}

}  // namespace gatehouse::system_sim
