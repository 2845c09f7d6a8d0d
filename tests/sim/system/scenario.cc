#include "tests/sim/system/scenario.h"

#include <algorithm>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/system/address_incidents.h"
#include "tests/sim/system/backup_incidents.h"
#include "tests/sim/system/deployment.h"
#include "tests/sim/system/history_incidents.h"
#include "tests/sim/system/host_incidents.h"
#include "tests/sim/system/known_faults.h"
#include "tests/sim/system/lying_watches.h"
#include "tests/sim/system/maintenance.h"
#include "tests/sim/system/mistakes.h"
#include "tests/sim/system/neighbors.h"
#include "tests/sim/system/recovery_paths.h"
#include "tests/sim/system/repairs.h"
#include "tests/sim/system/watch_streams.h"

namespace gatehouse::system_sim {
namespace {

// Each public function is one incident. It begins with a healthy deployment, which is repaired
// afterwards. Progress stays promised unless the incident withdraws the promise.
class Incidents {
 public:
  Incidents(Deployment& deployment, int64_t lease_ttl_s)
      : deployment_(deployment),
        world_(deployment.world()),
        kernel_(world_.kernel),
        lease_ttl_ms_(static_cast<uint64_t>(lease_ttl_s) * 1000) {}

  void hung_disk() {
    MemberHost& member = deployment_.victim();
    member.set_sync_time(kNever);
    outlast_bounds();
    // Proxies route around such a leader, so their clients need not notice it.
    if (member.running() && member.progress().is_leader) {
      kernel_.fail_progress(member.name() + " still leads with a hung disk");
    }
  }

  void slow_disk() {
    MemberHost& member = deployment_.victim();
    member.set_sync_time(kernel_.between(200, 5000));
    outlast_bounds();
  }

  void peer_partition() {
    cut_from_members(deployment_.victim().host());
    outlast_bounds();
  }

  void lost_member() {
    MemberHost& member = deployment_.victim();
    if (kernel_.one_in(3)) {
      deployment_.kill(member);
    } else if (kernel_.one_in(2)) {
      kernel_.note("freeze", member.host());
      kernel_.freeze(member.host(), true);
    } else {
      cut_from_members(member.host());
      for (const ProxyHost& proxy : world_.proxies)
        kernel_.sockets().partition(proxy.host(), member.host());
    }
    outlast_bounds();
  }

  // Delays all members during the first writes to a directory, and then one at a time, so that a
  // proxy's mirrors and forwarded watchers drift apart. It continues until the streams have been in
  // every situation that they are meant to check.
  void late_answers() {
    const auto delay = [this] {
      const HostId proxy = world_.proxies.front().host();
      deployment_.wait(kStreamRotationMs - kernel_.now_ms() % kStreamRotationMs);
      cut_from_members(proxy);
      for (int i = 0; i < 2; ++i) {
        pause(50, 250);
        kernel_.sockets().heal();
        kernel_.sockets().partition(proxy, deployment_.any_member().host());
      }
      pause(50, 250);
      kernel_.sockets().heal();
    };
    for (int i = 0; i < 3; ++i) delay();
    const uint64_t end_ms = kernel_.now_ms() + 120'000;
    for (const char* name : {kMixedProgress, kPartialBacklog, kCutAfterEvents, kCutAfterProgress}) {
      while (!kernel_.failure() && !kernel_.counts().contains(name)) {
        if (kernel_.now_ms() > end_ms) kernel_.fail_progress(std::string("not reached: ") + name);
        delay();
      }
    }
  }

  void wiped_member() { return_with(deployment_.victim(), empty_disk()); }

  void stale_member() {
    MemberHost& member = deployment_.victim();
    Disk copy = member.copy_disk();
    pause(1000, 2000);
    return_with(member, std::move(copy));
  }

  // The member is removed and added again, but started on its old data directory.
  void readded_member() {
    MemberHost& member = deployment_.victim();
    const uint64_t id = member.id();
    deployment_.kill(member);
    deployment_.remove_and_add(member, id);
    deployment_.allow_exit(&member);
    for (uint64_t starts = kernel_.between(1, 3); starts > 0; --starts) {
      deployment_.start(member, /*join=*/true);
      if (!deployment_.wait_until(world_.bounds.read_ms, [&] { return !member.alive(); })) {
        kernel_.fail_progress("removed member " + member.name() + " keeps running");
      }
      pause(0, 300);
    }
    join_empty(member);
  }

  void restore() {
    MemberHost& source = deployment_.any_member();
    const int64_t revision = source.store().view()->revision();
    const std::string backup = save_backup(source.backend());
    if (kernel_.one_in(4)) world_.proxies.front().change_service();
    pause(0, 3000);
    restore_from(backup, revision);
    if (!kernel_.one_in(6)) return;
    kernel_.count("fault/same backup restored twice");
    deployment_.repair();
    deployment_.await_recovery();
    if (!kernel_.failure()) restore_from(backup, revision);
  }

  void restore_from(const std::string& backup, int64_t revision) {
    world_.promised_from_ms = kNever;
    for (ProxyHost& proxy : world_.proxies) {
      if (kernel_.one_in(2)) take_away(proxy);
    }
    for (MemberHost& member : world_.members) deployment_.kill(member);
    const auto lost = static_cast<uint64_t>(world_.history().revision() - revision);
    pause(50, 1000);
    deployment_.restore(backup, revision, /*new_token=*/kernel_.one_in(4));
    for (MemberHost& member : world_.members) deployment_.start(member);
    // The new history may be shorter or longer than the old one when a proxy first sees it.
    deployment_.write_directly(kernel_.between(0, 2 * lost));
  }

  void enable_auth() {
    deployment_.create_users();
    for (ProxyHost& proxy : world_.proxies) {
      if (kernel_.one_in(2)) take_away(proxy);
    }
    deployment_.enable_auth();
    pause(0, 2000);
    deployment_.write_directly(4);
  }

  // Overlapping faults, which may leave no majority.
  void storm() {
    world_.promised_from_ms = kNever;
    for (uint64_t faults = kernel_.between(3, 10); faults > 0; --faults) {
      MemberHost& member = deployment_.victim();
      ProxyHost& proxy = world_.proxies[kernel_.entropy().below(world_.proxies.size())];
      const uint64_t fault = kernel_.between(0, 8);
      kernel_.note("storm", member.host(), fault);
      switch (fault) {
        case 0:
          deployment_.kill(member);
          break;
        case 1:
          kernel_.freeze(member.host(), true);
          break;
        case 2:
          member.set_sync_time(kernel_.between(200, 5000));
          break;
        case 3:
          cut_from_members(member.host());
          break;
        case 4:
          kernel_.sockets().partition(member.host(), deployment_.any_member().host());
          break;
        case 5:
          kernel_.sockets().partition(member.host(), proxy.host());
          break;
        case 6:
          kernel_.sockets().reset_connections(member.host());
          break;
        case 7:
          take_away(proxy);
          break;
        default:
          deployment_.repair();
      }
      pause(0, 2000);
    }
  }

  template <void (*kIncident)(Deployment&)>
  void attended() {
    kIncident(deployment_);
  }

  template <void (Repairs::*kIncident)()>
  void unattended() {
    Repairs repairs(deployment_, [this] { storm(); });
    (repairs.*kIncident)();
    repairs.await_repair();
  }

  // The autopilot must not replace a member that is only slow or unreachable.
  template <void (Incidents::*kIncident)()>
  void without_repair() {
    Repairs repairs(deployment_, nullptr);
    (this->*kIncident)();
    repairs.await_repair();
  }

 private:
  void pause(uint64_t low_ms, uint64_t high_ms) {
    deployment_.wait(kernel_.between(low_ms, high_ms));
  }

  // For the checks, a fault that lasts longer than every bound and lease is permanent.
  void outlast_bounds() {
    const uint64_t longest_ms = std::max(world_.bounds.read_ms, lease_ttl_ms_);
    pause(longest_ms + 1000, longest_ms + 2000);
  }

  void cut_from_members(HostId host) {
    kernel_.note("partition from members", host);
    for (const MemberHost& member : world_.members)
      kernel_.sockets().partition(host, member.host());
  }

  void take_away(ProxyHost& proxy) {
    world_.promised_from_ms = kNever;
    if (kernel_.one_in(5)) {
      kernel_.note("freeze", proxy.host());
      return kernel_.freeze(proxy.host(), true);
    }
    if (kernel_.one_in(2)) {
      proxy.stop(/*crash=*/kernel_.one_in(2));
      if (kernel_.one_in(2)) return;
      proxy.start();
    }
    cut_from_members(proxy.host());
  }

  // The member has lost entries that it acknowledged. It must stop, or else catch up: a leader that
  // was elected in its absence cannot know what it once had.
  void return_with(MemberHost& member, Disk disk) {
    const uint64_t id = member.id();
    deployment_.kill(member);
    member.replace_disk(std::move(disk));
    pause(100, 1500);
    const int64_t revision = world_.history().revision();
    deployment_.allow_exit(&member);
    deployment_.start(member, /*join=*/true);
    const auto stopped_or_current = [&] {
      return !member.alive() || (member.running() && member.store().view()->revision() > revision);
    };
    if (!deployment_.wait_until(world_.bounds.read_ms, stopped_or_current)) {
      kernel_.fail_safety(member.name() + " keeps running without its data");
    }
    deployment_.kill(member);
    deployment_.remove_and_add(member, id);
    join_empty(member);
  }

  void join_empty(MemberHost& member) {
    deployment_.kill(member);
    deployment_.allow_exit(nullptr);
    member.replace_disk(empty_disk());
    deployment_.start(member, /*join=*/true);
  }

  Deployment& deployment_;
  World& world_;
  Kernel& kernel_;
  const uint64_t lease_ttl_ms_;
};

struct Incident {
  const char* name;
  void (Incidents::*run)();
  Bounds bounds = kMemberFaultBounds;
  bool Deployment::Options::*needs = nullptr;
};

constexpr Incident kEnableAuth{"auth enable", &Incidents::enable_auth};
constexpr Incident kEarlyWatch{"watch on a joining member",
                               &Incidents::attended<watch_on_joining_member>};
constexpr Incident kIncidents[] = {
    {"hung disk", &Incidents::hung_disk, kDiskFaultBounds},
    {"slow disk", &Incidents::slow_disk, kDiskFaultBounds},
    {"peer partition", &Incidents::peer_partition},
    {"lost member", &Incidents::lost_member},
    {"wiped member", &Incidents::wiped_member},
    {"stale member", &Incidents::stale_member},
    {"re-added member", &Incidents::readded_member},
    {"restore", &Incidents::restore},
    {"restore", &Incidents::restore},
    {"storm", &Incidents::storm},
    {"rolling restart", &Incidents::attended<rolling_restart>},
    {"late volume", &Incidents::attended<late_volume>},
    {"directory corrected in turn", &Incidents::attended<directory_corrected_in_turn>},
    {"deleted directory", &Incidents::attended<deleted_directory>},
    {"exceeded quota", &Incidents::attended<exceeded_quota>, kMemberFaultBounds,
     &Deployment::Options::quota},
    {"changed byte", &Incidents::attended<changed_byte>, kMemberFaultBounds,
     &Deployment::Options::hash_checks},
    {"damaged read", &Incidents::attended<damaged_read>},
    {"damaged compare", &Incidents::attended<damaged_compare>},
    {"damaged snapshot", &Incidents::attended<damaged_snapshot>, kMemberFaultBounds,
     &Deployment::Options::short_log},
    {"damaged backup", &Incidents::attended<damaged_backup>, kMemberFaultBounds,
     &Deployment::Options::backup},
};
constexpr Incident kLateAnswers{"late answers", &Incidents::late_answers};
constexpr Incident kWatchIncidents[] = {
    kLateAnswers,
    {"peer partition", &Incidents::peer_partition},
    {"lost member", &Incidents::lost_member},
    {"storm", &Incidents::storm},
    {"rolling restart", &Incidents::attended<rolling_restart>},
};
constexpr Incident kNeighborIncidents[] = {
    {"hung disk", &Incidents::hung_disk, kDiskFaultBounds},
    {"slow disk", &Incidents::slow_disk, kDiskFaultBounds},
    {"peer partition", &Incidents::peer_partition},
    {"lost member", &Incidents::lost_member},
    {"restore", &Incidents::restore},
    {"storm", &Incidents::storm},
    {"storm", &Incidents::storm},
    {"rolling restart", &Incidents::attended<rolling_restart>},
};
constexpr Incident kAutopilotIncidents[] = {
    {"autopilot: data loss", &Incidents::unattended<&Repairs::data_loss>},
    {"autopilot: interrupted rejoin", &Incidents::unattended<&Repairs::interrupted_rejoin>},
    {"autopilot: stale data", &Incidents::unattended<&Repairs::stale_data>},
    {"autopilot: corruption", &Incidents::unattended<&Repairs::corruption>},
    {"autopilot: wiped majority", &Incidents::unattended<&Repairs::wiped_majority>},
    {"autopilot: low disk", &Incidents::unattended<&Repairs::low_disk>},
    {"autopilot: full minority", &Incidents::unattended<&Repairs::full_minority>},
    {"autopilot: full majority", &Incidents::unattended<&Repairs::full_majority>},
    {"autopilot: wrong directory rolled out",
     &Incidents::unattended<&Repairs::wrong_directory_rolled_out>},
    {"autopilot: paused", &Incidents::unattended<&Repairs::paused>},
    {"autopilot: groundless alarm", &Incidents::unattended<&Repairs::groundless_alarm>},
    {"autopilot: older copy votes", &Incidents::unattended<&Repairs::older_copy_votes>},
    {"autopilot: older copy waits", &Incidents::unattended<&Repairs::older_copy_waits>},
    {"autopilot: moved directories", &Incidents::unattended<&Repairs::moved_directories>},
    {"autopilot: diverged member", &Incidents::unattended<&Repairs::diverged_member>,
     kMemberFaultBounds, &Deployment::Options::hash_checks},
    {"autopilot: removal", &Incidents::unattended<&Repairs::removal>},
    {"autopilot: late volume", &Incidents::attended<late_volume_with_autopilot>},
    {"autopilot: reused address", &Incidents::without_repair<&Incidents::attended<reused_address>>},
    {"autopilot: directory corrected in turn",
     &Incidents::without_repair<&Incidents::attended<directory_corrected_in_turn>>},
    {"autopilot: hung disk", &Incidents::without_repair<&Incidents::hung_disk>, kDiskFaultBounds},
    {"autopilot: lost member", &Incidents::without_repair<&Incidents::lost_member>},
    {"autopilot: storm", &Incidents::without_repair<&Incidents::storm>},
};

sim::Life conclude(Deployment& deployment, const std::string& story) {
  World& world = deployment.world();
  Kernel& kernel = world.kernel;
  list_recovery_paths(kernel);
  sim::Life life;
  life.counts = kernel.counts();
  if (const auto& failure = kernel.failure()) {
    life.verdict =
        failure->progress ? sim::Life::Verdict::kLiveness : sim::Life::Verdict::kCorrectness;
    life.why = failure->what + "\n  (" + story + "; " + deployment.description() + ")";
  }
  life.hash = kernel.trace_hash();
  life.counts.insert({{"turns", kernel.turns()},
                      {"packets", kernel.sockets().delivered()},
                      {"answers", world.counts.answers},
                      {"watch events", world.counts.watch_events},
                      {"lease renewals", world.counts.renewals},
                      {"calls denied", world.counts.denials}});
  return life;
}

// An incident that has a deployment of its own.
template <typename OwnIncident>
sim::Life run_alone(World& world, const OwnIncident& incident) {
  Deployment deployment(world, incident.options);
  deployment.await_recovery();
  world.bounds = kMemberFaultBounds;
  world.kernel.count(std::string("incident/") + incident.name);
  if (!world.kernel.failure()) incident.run(deployment);
  return conclude(deployment, incident.name);
}

// Two thirds of the TTL must cover the time that a proxy takes to give up on a silent member.
bool needs_long_leases(const Incident& incident) {
  return incident.run == &Incidents::lost_member ||
         incident.run == &Incidents::without_repair<&Incidents::lost_member> ||
         incident.run == &Incidents::peer_partition;
}

// Includes the repair and the recovery. Adds the incident to the story.
void go_through(Deployment& deployment, const Incident& incident, std::string& story) {
  Kernel& kernel = deployment.world().kernel;
  deployment.wait(kernel.between(0, 2000));
  deployment.add_background_faults();
  if (kernel.failure()) return;
  kernel.note(incident.name);
  story += std::string(", ") + incident.name;
  kernel.count(std::string("incident/") + incident.name);
  deployment.world().bounds = incident.bounds;
  Incidents incidents(deployment, deployment.options().lease_ttl_s);
  (incidents.*incident.run)();
  if (kernel.one_in(2)) deployment.check_backup(/*recovered=*/false);
  deployment.repair();
  deployment.await_recovery();
  deployment.check_backup(/*recovered=*/true);
}

sim::Life run_plan(World& world, const Deployment::Options& setup,
                   const std::vector<Incident>& plan) {
  Deployment deployment(world, setup);
  std::string story = "start";
  deployment.await_recovery();
  for (const Incident& incident : plan) {
    if (!world.kernel.failure()) go_through(deployment, incident, story);
  }
  deployment.wait(500);
  deployment.compare_members();
  return conclude(deployment, story);
}

sim::Life run_watch_streams(World& world) {
  Kernel& kernel = world.kernel;
  const Deployment::Options setup{.with_users = kernel.one_in(3),
                                  .lease_ttl_s = 10,
                                  .short_log = kernel.one_in(8),
                                  .compaction = kernel.one_in(4),
                                  .watch_streams = true};
  std::vector<Incident> plan = {kLateAnswers};
  if (setup.with_users) plan.push_back(kEnableAuth);
  plan.push_back(kWatchIncidents[kernel.entropy().below(std::size(kWatchIncidents))]);
  return run_plan(world, setup, plan);
}

sim::Life run_neighbors(World& world) {
  Kernel& kernel = world.kernel;
  const Neighbor::Habits habits = Neighborhood::choose_habits(kernel);
  Incident incident = kNeighborIncidents[kernel.entropy().below(std::size(kNeighborIncidents))];
  const Deployment::Options setup{
      .with_users = habits.load == Neighbor::Load::kLogins || kernel.one_in(8),
      .lease_ttl_s = needs_long_leases(incident) ? 10 : 5,
      .compaction = kernel.one_in(4)};
  Deployment deployment(world, setup);
  std::string story = "start";
  deployment.await_recovery();
  if (setup.with_users) go_through(deployment, kEnableAuth, story);
  if (kernel.failure()) return conclude(deployment, story);

  Neighborhood neighborhood(deployment, habits);
  story += ", " + neighborhood.describe();
  neighborhood.run_without_faults();
  incident.bounds = neighborhood.widen(incident.bounds);
  go_through(deployment, incident, story);
  neighborhood.finish();
  deployment.compare_members();
  return conclude(deployment, story);
}

}  // namespace

sim::Life run_scenario(const sim::LifeOptions& options) {
  World world(options.seed, options.print);
  Kernel& kernel = world.kernel;
  const bool any = !options.watches && !options.histories && !options.autopilot;
  if (options.neighbors) return run_neighbors(world);
  if (options.lies || (any && !options.hosts && options.seed % 50 == 11)) {
    return run_alone(world, lying_watches(kernel));
  }
  if (options.hosts || (any && options.seed % 25 == 4)) {
    return run_alone(world, AddressIncident{"troubled hosts", troubled_hosts, {.members = 3}});
  }
  if (options.watches || (!options.histories && !options.autopilot && options.seed % 20 == 9)) {
    return run_watch_streams(world);
  }
  if (options.histories || (!options.autopilot && options.seed % 5 == 2)) {
    const uint64_t number = options.histories ? options.seed : options.seed / 5;
    return run_alone(world, choose_history_incident(kernel, number));
  }
  if (!options.autopilot && options.seed % 25 == 21) {
    return run_alone(world, choose_address_incident(options.seed / 25));
  }
  if (!options.autopilot && options.seed % 25 == 13) {
    return run_alone(world, backup_incidents()[options.seed / 25 % backup_incidents().size()]);
  }
  if (!options.autopilot && options.seed % 10 == 6) return run_neighbors(world);

  std::vector<Incident> plan;
  Deployment::Options setup{.with_users = kernel.one_in(6),
                            .short_log = kernel.one_in(4),
                            .compaction = kernel.one_in(3),
                            .hash_checks = kernel.one_in(4),
                            .slow_clients = kernel.one_in(16),
                            .backup = kernel.one_in(5)};
  if (setup.with_users) plan.push_back(kEnableAuth);
  setup.autopilot = options.autopilot || options.seed % 5 == 0;
  if (setup.with_users && !setup.autopilot && options.seed % 8 == 0) plan.push_back(kEarlyWatch);
  std::span<const Incident> choices = kIncidents;
  if (setup.autopilot) choices = kAutopilotIncidents;
  do {
    plan.push_back(choices[kernel.entropy().below(choices.size())]);
    if (plan.back().needs != nullptr) setup.*plan.back().needs = true;
    if (needs_long_leases(plan.back())) setup.lease_ttl_s = 10;
  } while (plan.size() < 3 && kernel.one_in(8));

  return run_plan(world, setup, plan);
}

std::optional<std::string> missing_coverage(const sim::Life& sum) {
  return Neighborhood::missing_coverage(sum.counts);
}

std::vector<ExpectedFailure> expected_failures() {
  std::vector<ExpectedFailure> all;
  for (const KnownFault& fault : known_faults()) {
    const auto run = [&fault](const sim::LifeOptions& options) {
      World world(options.seed, options.print);
      Deployment deployment(world, fault.options);
      deployment.await_recovery();
      world.bounds = kMemberFaultBounds;
      if (!world.kernel.failure()) fault.run(deployment);
      return conclude(deployment, fault.name);
    };
    all.push_back({fault.name, fault.report, run});
  }
  return all;
}

}  // namespace gatehouse::system_sim
