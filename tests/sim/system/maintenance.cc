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

// A member that satisfies the predicate, or any.
template <typename Predicate>
MemberHost& member_that(Deployment& deployment, const Predicate& predicate) {
  const auto found = std::ranges::find_if(deployment.world().members, predicate);
  return found != deployment.world().members.end() ? *found : deployment.any_member();
}

void replace_damaged(Deployment& deployment, MemberHost& member) {
  deployment.require("the damaged member to step aside", [&] {
    return member.progress().damage.refuses_clients && !member.progress().is_leader;
  });
  deployment.write_directly(3);
  if (deployment.world().kernel.failure()) return;
  replace_member(deployment, member, member.id());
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
  // A restored cluster refuses the history before it could say that the first ID was removed.
  deployment.require("a member without its volume to exit or to say why it waits",
                     [&] { return !member.alive() || member.has_condition("other_history"); });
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
  MemberHost& member = deployment.victim();
  deployment.damage(member, "unread");
  replace_damaged(deployment, member);
}

void damaged_read(Deployment& deployment) {
  World& world = deployment.world();
  world.promised_from_ms = kNever;
  MemberHost& member = deployment.victim();
  deployment.damage(member, std::string(kAreas[0]) + kAccess[0] + "9");
  ProxyHost& proxy = world.proxies.front();
  proxy.stop(/*crash=*/true);
  for (const MemberHost& other : world.members) {
    if (&other != &member) world.kernel.sockets().partition(proxy.host(), other.host());
  }
  proxy.start();
  deployment.wait(3000);
  replace_damaged(deployment, member);
}

void damaged_compare(Deployment& deployment) {
  MemberHost& member = deployment.victim();
  deployment.delete_if_equal("compared", deployment.damage(member, "compared"));
  replace_damaged(deployment, member);
}

void damaged_snapshot(Deployment& deployment) {
  deployment.world().promised_from_ms = kNever;
  MemberHost& leader = member_that(
      deployment, [](const MemberHost& each) { return each.progress().is_leader.load(); });
  MemberHost& lagging =
      member_that(deployment, [&](const MemberHost& each) { return &each != &leader; });
  deployment.kill(lagging);
  deployment.write_directly(80);
  deployment.damage(leader, "unread");
  deployment.start(lagging);
  deployment.require("the follower to catch up", [&] { return lagging.ready(); });
  replace_damaged(deployment, leader);
}

void damaged_backup(Deployment& deployment) {
  MemberHost& writer = member_that(deployment, [](const MemberHost& each) {
    return each.metric("gatehouse_backup_writer") != 0;
  });
  deployment.damage(writer, "unread");
  deployment.wait(5000);
  deployment.check_backup(/*recovered=*/false);
  replace_damaged(deployment, writer);
}

}  // namespace gatehouse::system_sim
