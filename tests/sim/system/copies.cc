// Members that start on copies of their data.
#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/system/history_incidents.h"

namespace gatehouse::system_sim {
namespace {

void accept_copy(MemberHost& member) {
  const Status created = member.disk().replace_contents("/data/member/accept-copy", "");
  CHECK(created.ok());
}

void forbid_leader(Deployment& deployment, const MemberHost& member, const std::string& what) {
  if (deployment.wait_until(6000, [&] { return member.has_leader(); })) {
    deployment.world().kernel.fail_safety(what);
  }
}

// The other members go back to volume snapshots from before some writes. All members are stopped.
void revert_all_but(Deployment& deployment, MemberHost& holder) {
  World& world = deployment.world();
  world.promised_from_ms = kNever;
  std::map<HostId, Disk> snapshots;
  for (const MemberHost* member : deployment.others(holder)) {
    snapshots[member->host()] = member->copy_disk();
  }
  deployment.write_directly(30);
  deployment.wait(500);  // the holder records them as committed
  for (MemberHost& member : world.members) deployment.kill(member);
  for (auto& [host, snapshot] : snapshots)
    world.members[host - 1].replace_disk(std::move(snapshot));
}

// Outside the fault model. The holder must stay out of Raft with all its writes.
void require_holder_to_keep_its_data(Deployment& deployment, MemberHost& holder) {
  World& world = deployment.world();
  deployment.start(holder);
  require_condition(deployment, holder, "lost_writes");
  deployment.wait(3000);
  if (world.kernel.failure()) return;
  const auto view = holder.store().view();
  if (holder.has_leader() || view->revision() != world.history().revision() ||
      !world.history().matches(*view)) {
    world.kernel.fail_safety("the only member with the last writes has lost them");
  }
}

// A power failure must not take the last writes or the commit index from the holder.
MemberHost& choose_holder(Deployment& deployment) {
  deployment.dismiss_clients();
  MemberHost& holder = deployment.any_member();
  holder.keep_unsynced_writes();
  return holder;
}

}  // namespace

void moved_while_another_is_down(Deployment& deployment) {
  World& world = deployment.world();
  world.promised_from_ms = kNever;
  MemberHost& moved = deployment.victim();
  deployment.kill(*deployment.others(moved).front());
  deployment.write_directly(2);
  deployment.kill(moved);
  deployment.wait(3000);  // a leader would still know that it has lost nothing
  moved.recreate_files();
  deployment.start(moved);
  forbid_leader(deployment, moved, "a copy voted while a member that may have more was down");
  require_condition(deployment, moved, "unconfirmed_copy");
  accept_copy(moved);
  deployment.await_clients();
  deployment.finish();
}

void reverted_with_assume_copy(Deployment& deployment) {
  World& world = deployment.world();
  MemberHost& holder = deployment.victim();
  revert_all_but(deployment, holder);
  std::vector<MemberHost*> returning = deployment.others(holder);
  if (returning.empty()) returning = {&holder};
  for (MemberHost* member : returning) deployment.start(*member);
  forbid_leader(deployment, *returning.front(), "reverted volumes elected a leader");
  require_condition(deployment, *returning.front(), "unconfirmed_copy");
  if (world.members.size() == 1) accept_copy(holder);
  deployment.finish();
}

void founder_returns_to_its_first_copy(Deployment& deployment) {
  World& world = deployment.world();
  MemberHost& founder = world.members.front();
  const uint64_t id = founder.id();
  // Without a quorum of the others, it can only wait.
  const bool waits = world.kernel.one_in(2);
  deployment.kill(founder);
  founder.replace_disk(deployment.take_first_copy());
  // A peer that still reads the stream of the former process is evidence of a clone.
  deployment.wait(world.kernel.between(200, 2000));
  if (waits) {
    world.promised_from_ms = kNever;
    for (MemberHost& member : world.members) deployment.kill(member);
    MemberHost& caller = world.members.back();
    deployment.start(caller);
    world.kernel.sockets().refuse(founder.host(), caller.host());
    deployment.start(founder);
    forbid_leader(deployment, founder, "a sole voter's copy led beside a later member");
    require_condition(deployment, founder, "predates_peer");
  }
  deployment.repair();
  deployment.require("the copy to be replaced", [&] {
    if (founder.has_leader() && founder.id() == id) {
      world.kernel.fail_safety("a sole voter's copy led beside its cluster");
    }
    return founder.ready() && founder.id() != id;
  });
  deployment.finish();
}

// Outside the fault model: nobody could reach the copy when it started.
void first_copy_has_led(Deployment& deployment) {
  World& world = deployment.world();
  MemberHost& founder = world.members.front();
  deployment.dismiss_clients();
  deployment.kill(founder);
  deployment.isolate(founder);
  world.strangers.insert(founder.host());
  founder.replace_disk(deployment.take_first_copy());
  deployment.start(founder);
  deployment.require("the copy to lead", [&] { return founder.ready(); });
  world.kernel.sockets().heal();
  require_condition(deployment, founder, "superseded_copy");
  deployment.wait(200);
  forbid_leader(deployment, founder, "a superseded copy keeps serving");
  if (*founder.disk().exists("/data/set-aside-1")) world.kernel.fail_safety("its data was moved");
}

void majority_reverted(Deployment& deployment) {
  World& world = deployment.world();
  MemberHost& holder = choose_holder(deployment);
  revert_all_but(deployment, holder);
  const std::vector<MemberHost*> reverted = deployment.others(holder);
  for (MemberHost* member : reverted) {
    world.strangers.insert(member->host());
    deployment.start(*member);
  }
  deployment.require("the reverted members to serve",
                     [&] { return std::ranges::all_of(reverted, &MemberHost::ready); });
  deployment.write_directly(40);
  require_holder_to_keep_its_data(deployment, holder);
}

// The holder's directory was last written by etcd, and the others have no leader to contradict it.
void majority_reverted_beside_unknown_history(Deployment& deployment) {
  World& world = deployment.world();
  MemberHost& holder = choose_holder(deployment);
  revert_all_but(deployment, holder);
  const auto files = holder.disk().list("/data/member/snap");
  for (const env::DirectoryEntry& file : *files) {
    if (!file.name.starts_with("tmp")) continue;
    CHECK(holder.disk().remove_file("/data/member/snap/" + file.name).ok());
  }
  CHECK(holder.disk().remove_file("/data/member/provenance").ok());
  const std::vector<MemberHost*> reverted = deployment.others(holder);
  world.kernel.sockets().partition(reverted.front()->host(), reverted.back()->host());
  for (MemberHost* member : reverted) {
    world.strangers.insert(member->host());
    deployment.start(*member);
  }
  require_holder_to_keep_its_data(deployment, holder);
}

}  // namespace gatehouse::system_sim
