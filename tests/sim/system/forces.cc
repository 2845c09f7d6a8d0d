// --force-new-cluster: by mistake, on purpose, and left over.
#include <algorithm>
#include <vector>

#include "tests/sim/system/history_incidents.h"

namespace gatehouse::system_sim {
namespace {

// Longer than any member waits before it yields.
constexpr uint64_t kYieldObservationMs = 9'000;

void start_forced(Deployment& deployment, MemberHost& member) {
  deployment.kill(member);
  deployment.world().strangers.insert(member.host());
  deployment.start(member, /*join=*/false, {"--force-new-cluster"});
  deployment.require("the forced member to serve", [&] { return member.ready(); });
}

void sometimes_restart_proxies(Deployment& deployment) {
  World& world = deployment.world();
  for (ProxyHost& proxy : world.proxies) {
    if (!world.kernel.one_in(4)) continue;
    world.promised_from_ms = kNever;
    proxy.stop(/*crash=*/world.kernel.one_in(2));
    proxy.start();
  }
}

void restart_in_turn(Deployment& deployment, const std::vector<MemberHost*>& members) {
  Kernel& kernel = deployment.world().kernel;
  deployment.world().promised_from_ms = kNever;
  for (MemberHost* member : members) {
    deployment.kill(*member);
    deployment.wait(kernel.between(0, 2000));
    sometimes_restart_proxies(deployment);
    deployment.wait(kernel.between(0, 2000));
    deployment.start(*member);
    deployment.require(member->name() + " to be ready", [&] { return member->ready(); });
    deployment.wait(kernel.between(0, 500));
  }
}

// The last revision up to which the member's changes are the cluster's.
int64_t shared_revision(World& world, const MemberHost& member) {
  Ledger own;
  own.extend(*member.store().view(), 0);
  const auto same = [](const Change& a, const Change& b) {
    return a.revision == b.revision && a.key == b.key && a.record == b.record;
  };
  const std::vector<Change>& changes = world.history().changes;
  const auto differs = std::ranges::mismatch(changes, own.current().changes, same).in1;
  return differs == changes.end() ? world.history().revision() : differs->revision - 1;
}

// All members crash, and the operator continues from one, which may lag.
void force_after_an_outage(Deployment& deployment, MemberHost& survivor) {
  World& world = deployment.world();
  world.promised_from_ms = kNever;
  deployment.kill(survivor);
  deployment.wait(world.kernel.between(0, 3000));
  for (MemberHost& member : world.members) deployment.kill(member);
  deployment.wait(world.kernel.between(0, 3000));
  // The clients' checks need to know of the new history before they reach it.
  for (const ProxyHost& proxy : world.proxies) {
    world.kernel.sockets().partition(proxy.host(), survivor.host());
  }
  start_forced(deployment, survivor);
  if (world.kernel.one_in(3)) start_forced(deployment, survivor);
  if (world.kernel.failure()) return;
  deployment.begin_epoch(shared_revision(world, survivor), /*mirrored=*/{});
  world.strangers.erase(survivor.host());
  world.kernel.sockets().heal();
  sometimes_restart_proxies(deployment);
  deployment.await_clients();
}

// The others return on their data, and may elect a leader before they reach the forced member.
void let_the_others_yield(Deployment& deployment, const MemberHost& survivor) {
  World& world = deployment.world();
  const std::vector<MemberHost*> others = deployment.others(survivor);
  const bool unreachable = world.kernel.one_in(2);
  if (unreachable) deployment.isolate(survivor);
  // A silent member delays the answers of all.
  if (!unreachable && others.size() > 3) deployment.isolate(*others.back());
  for (MemberHost* member : others) {
    world.strangers.insert(member->host());
    deployment.start(*member);
  }
  const auto any_led = [&] { return std::ranges::any_of(others, &MemberHost::has_leader); };
  const uint64_t until_healed_ms = world.kernel.between(0, 5000);
  if (unreachable || !deployment.options().autopilot) {
    deployment.wait(until_healed_ms);
  } else if (deployment.wait_until(until_healed_ms, any_led)) {
    world.kernel.fail_safety("a former member had a leader before it asked the forced one");
  }
  world.kernel.sockets().heal();
  for (const MemberHost* member : others) require_condition(deployment, *member, "abandoned");
  deployment.require("the former members to yield", [&] { return !any_led(); });
  if (deployment.wait_until(4000, any_led)) world.kernel.fail_safety("a former member leads again");
}

}  // namespace

void mistaken_force(Deployment& deployment) {
  World& world = deployment.world();
  Kernel& kernel = world.kernel;
  MemberHost& forced = deployment.victim();
  const uint64_t id = forced.id();
  const std::vector<MemberHost*> majority = deployment.others(forced);
  const bool unreachable = kernel.one_in(2);
  deployment.kill(forced);
  sometimes_restart_proxies(deployment);
  if (unreachable) {
    deployment.isolate(forced);
  } else if (kernel.one_in(3)) {
    kernel.count("fault/outage before a mistaken force");
    world.promised_from_ms = kNever;
    for (MemberHost* member : majority) deployment.kill(*member);
    for (MemberHost* member : majority) deployment.start(*member);
    deployment.await_clients();
  }
  deployment.wait(kernel.between(0, 2000));
  start_forced(deployment, forced);
  sometimes_restart_proxies(deployment);
  if (kernel.one_in(3)) start_forced(deployment, forced);
  deployment.await_clients();
  if (kernel.one_in(2)) restart_in_turn(deployment, majority);
  kernel.sockets().heal();
  deployment.wait(kYieldObservationMs);
  deployment.await_clients();
  require_condition(deployment, *majority.front(), "forced_peer");
  if (kernel.one_in(3)) {
    kernel.count("fault/second force while the majority is down");
    world.promised_from_ms = kNever;
    for (MemberHost* member : majority) deployment.kill(*member);
    start_forced(deployment, forced);
    deployment.wait(kernel.between(0, 14'000));
    for (MemberHost* member : majority) deployment.start(*member);
    deployment.await_clients();
  }

  deployment.kill(forced);
  forced.replace_disk(empty_disk());
  world.strangers.clear();
  deployment.remove_and_add(forced, id);
  deployment.start(forced, /*join=*/true);
  deployment.finish();
}

void deliberate_force(Deployment& deployment) {
  MemberHost& survivor = deployment.victim();
  force_after_an_outage(deployment, survivor);
  if (deployment.world().kernel.one_in(4)) {
    deployment.kill(survivor);
    deployment.start(survivor);
  }
  let_the_others_yield(deployment, survivor);
  deployment.await_clients();
  deployment.grow_from(survivor);
  deployment.finish();
}

void leftover_force(Deployment& deployment) {
  MemberHost& survivor = deployment.victim();
  force_after_an_outage(deployment, survivor);
  deployment.grow_from(survivor);
  deployment.await_recovery();
  require_condition(deployment, survivor, "leftover_force");

  // After an outage, the survivor is the first to start.
  std::vector<MemberHost*> down;
  if (deployment.world().kernel.one_in(2)) {
    deployment.world().promised_from_ms = kNever;
    for (MemberHost& member : deployment.world().members) {
      if (&member != &survivor) down.push_back(&member);
    }
  }
  deployment.kill(survivor);
  for (MemberHost* member : down) deployment.kill(*member);
  deployment.allow_exit(&survivor);
  deployment.start(survivor, /*join=*/false, {"--force-new-cluster"});
  if (survivor.alive()) deployment.world().kernel.fail_safety("a leftover flag split the cluster");
  deployment.kill(survivor);
  deployment.allow_exit(nullptr);
  deployment.start(survivor);
  for (MemberHost* member : down) deployment.start(*member);
  deployment.finish();
}

}  // namespace gatehouse::system_sim
