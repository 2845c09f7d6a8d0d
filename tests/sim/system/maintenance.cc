#include "tests/sim/system/maintenance.h"

#include <algorithm>
#include <string>
#include <utility>

namespace gatehouse::system_sim {
namespace {

void replace_member(Deployment& deployment, MemberHost& member, uint64_t id) {
  deployment.kill(member);
  deployment.allow_exit(nullptr);
  deployment.remove_and_add(member, id);
  member.replace_disk(empty_disk());
  deployment.start(member, /*join=*/true);
}

}  // namespace

void rolling_restart(Deployment& deployment) {
  Kernel& kernel = deployment.world().kernel;
  for (MemberHost& member : deployment.world().members) {
    if (kernel.failure()) return;
    member.terminate();
    deployment.wait(kernel.between(0, 50));
    if (member.running() && kernel.one_in(3)) member.terminate();
    deployment.require(member.name() + " to stop", [&] { return !member.alive(); });
    deployment.start(member);
    deployment.require(member.name() + " to be ready", [&] { return member.ready(); });
  }
}

void late_volume(Deployment& deployment) {
  MemberHost& member = deployment.victim();
  deployment.kill(member);
  Disk volume = member.copy_disk();
  member.replace_disk(empty_disk());
  deployment.allow_exit(&member);
  deployment.start(member);
  deployment.require("a member without its volume to exit", [&] { return !member.alive(); });
  deployment.kill(member);
  deployment.allow_exit(nullptr);
  member.replace_disk(std::move(volume));
}

void deleted_directory(Deployment& deployment) {
  MemberHost& member = deployment.victim();
  const uint64_t id = member.id();
  deployment.allow_exit(&member);
  const Status deleted = member.disk().remove_tree("/data/member");
  CHECK(deleted.ok());
  deployment.require("a member without its files to exit", [&] { return !member.alive(); });
  replace_member(deployment, member, id);
}

void watch_on_joining_member(Deployment& deployment) {
  MemberHost& member = deployment.victim();
  member.set_sync_time(kNever);
  replace_member(deployment, member, member.id());
  Session anonymous(deployment.world(), member.host(), "");
  const std::string prefix = std::string(kAreas[0]) + kAccess[1];
  deployment.put(prefix + "0", "secret");
  const auto watcher = make_watcher(anonymous, prefix);
  deployment.wait(2000);
  deployment.repair();
  deployment.await_recovery();
}

void exceeded_quota(Deployment& deployment) {
  constexpr size_t kValues = 4;
  World& world = deployment.world();
  world.promised_from_ms = kNever;
  const std::string value(deployment.quota_bytes() / kValues, 'q');
  for (size_t i = 0; i <= kValues; ++i) {
    deployment.put("filler/" + std::to_string(i), value, "database space exceeded");
  }
  deployment.require("NOSPACE", [&] { return world.members.front().has_alarm(); });
  if (world.kernel.one_in(2)) {
    MemberHost& member = deployment.victim();
    deployment.kill(member);
    deployment.start(member);
  }
  deployment.reclaim_space("filler/");
  deployment.disarm_alarms();
}

void changed_byte(Deployment& deployment) {
  World& world = deployment.world();
  MemberHost& member = deployment.victim();
  const uint64_t id = member.id();
  world.promised_from_ms = kNever;
  deployment.damage(member, "unread");
  deployment.require("the hash check to raise CORRUPT", [&] { return member.has_alarm(); });
  deployment.kill(member);
  deployment.remove(id);
  deployment.disarm_alarms();
  replace_member(deployment, member, id);
}

}  // namespace gatehouse::system_sim
