#include "tests/sim/system/repairs.h"

#include <algorithm>
#include <utility>

#include "member/autopilot/disk_guard.h"

namespace gatehouse::system_sim {
namespace {

constexpr uint64_t kObservationMs = 4'000;

void commit_now(backend::Backend& database) {
  database.writer().end();
  const Status committed = database.commit();
  CHECK(committed.ok());
}

}  // namespace

Repairs::Repairs(Deployment& deployment, std::function<void()> storm)
    : deployment_(deployment),
      world_(deployment.world()),
      kernel_(world_.kernel),
      storm_(std::move(storm)) {
  for (const MemberHost& member : world_.members) expected_[member.host()] = {member.id()};
}

void Repairs::destroy_data(MemberHost& member) {
  Expectation& expected = expected_[member.host()];
  if (std::exchange(expected.identity, Expectation::kNewId) == Expectation::kNewId) return;
  deployment_.kill(member);
  expected.sets_data_aside = kernel_.one_in(2);
  if (expected.sets_data_aside) {
    const Status damaged =
        member.disk().replace_contents("/data/member/snap/db", std::string(40'000, 'x'));
    CHECK(damaged.ok());
  } else {
    member.replace_disk(empty_disk());
  }
  deployment_.wait(kernel_.between(0, 1500));
  deployment_.start(member, /*join=*/kernel_.one_in(2));
}

void Repairs::data_loss() {
  for (size_t i = 0; i < world_.members.size() / 2; ++i) destroy_data(deployment_.victim());
}

void Repairs::interrupted_rejoin() {
  world_.promised_from_ms = kNever;
  MemberHost& member = deployment_.victim();
  destroy_data(member);
  for (uint64_t crashes = kernel_.between(1, 8); crashes > 0; --crashes) {
    deployment_.wait(kernel_.between(0, 800));
    MemberHost& crashing = kernel_.one_in(3) ? deployment_.victim() : member;
    deployment_.kill(crashing);
    deployment_.start(crashing);
  }
  if (kernel_.one_in(2)) storm_();
}

void Repairs::stale_data() {
  MemberHost& member = deployment_.victim();
  Disk copy = member.copy_disk();
  deployment_.wait(kernel_.between(1000, 2000));
  deployment_.kill(member);
  member.replace_disk(std::move(copy));
  // A leader that was elected in its absence cannot know what it once had, and it catches up.
  expected_[member.host()].identity = Expectation::kEither;
  deployment_.wait(kernel_.between(100, 1500));
}

void Repairs::corruption() {
  MemberHost& member = deployment_.victim();
  expected_[member.host()] = {member.id(), Expectation::kNewId, true};
  // No client reads this key. Deployment::compare_members() does.
  deployment_.damage(member, "unread");
  if (kernel_.failure()) return;
  world_.promised_from_ms = kNever;
  if (!kernel_.one_in(3)) return;
  // A snapshot from the leader may overwrite the damage before the member notices it.
  if (deployment_.options().short_log)
    expected_[member.host()] = {member.id(), Expectation::kEither};
  storm_();
  deployment_.repair();
  const auto scrubs = [&] {
    return member.running() ? member.metric("gatehouse_database_scrubs_total") : 0;
  };
  // Passes that were completed before the damage prove nothing.
  deployment_.require("an intact database",
                      [&, before = scrubs()] { return scrubs() > 0 && scrubs() != before; });
}

// Volumes are detached, and later return.
void Repairs::wiped_majority() {
  world_.promised_from_ms = kNever;
  std::map<HostId, Disk> volumes;
  while (volumes.size() <= world_.members.size() / 2) {
    MemberHost& member = deployment_.victim();
    if (volumes.contains(member.host())) continue;
    deployment_.kill(member);
    volumes[member.host()] = member.copy_disk();
    member.replace_disk(empty_disk());
  }
  const bool others_down = kernel_.one_in(2);
  for (MemberHost& member : world_.members) {
    if (volumes.contains(member.host())) {
      deployment_.start(member);
    } else if (others_down) {
      deployment_.kill(member);
    }
  }
  const auto any_started = [&] {
    return std::ranges::any_of(volumes, [&](const auto& volume) {
      return *world_.members[volume.first - 1].disk().exists("/data");
    });
  };
  for (int round = 0; round < 2; ++round) {
    if (deployment_.wait_until(kObservationMs, any_started)) {
      kernel_.fail_safety("a member of a wiped majority started without its data");
    }
    deployment_.repair();
  }
  for (auto& [host, volume] : volumes) {
    deployment_.kill(world_.members[host - 1]);
    world_.members[host - 1].replace_disk(std::move(volume));
  }
}

void Repairs::low_disk() {
  world_.promised_from_ms = kNever;
  MemberHost& member = deployment_.victim();
  backend::Backend& database = member.backend();
  // Free pages, as a compaction leaves them.
  constexpr uint64_t kUnusedBytes = uint64_t{2} << 20;
  for (const uint64_t bytes : {kUnusedBytes, uint64_t{1}, uint64_t{1}, uint64_t{1}}) {
    database.writer().put(backend::Bucket::kMeta, "padding", std::string(bytes, 'x'));
    commit_now(database);
    deployment_.write_directly(1);
    deployment_.wait(100);
  }
  member.set_capacity(autopilot::DiskSpace{MemberHost::kDiskBytes}.reserve_bytes());
  deployment_.require("a defragmentation", [&] { return database.size_bytes() < kUnusedBytes; });
  if (deployment_.wait_until(2000, [&] { return member.has_alarm(); })) {
    kernel_.fail_safety("one low disk raised NOSPACE");
  }
  member.set_capacity(MemberHost::kDiskBytes);
}

void Repairs::removal() {
  MemberHost& member = deployment_.victim();
  const uint64_t id = member.id();
  const HostId other = member.host() == 1 ? 2 : 1;
  deployment_.allow_exit(&member);
  deployment_.kill(member);
  deployment_.remove(id);
  for (const char* directory : {"old", "empty"}) {
    deployment_.start(member);
    deployment_.require(std::string("a removed member to exit with an ") + directory + " directory",
                        [&] { return !member.alive(); });
    if (kernel_.failure()) return;
    member.replace_disk(empty_disk());
  }
  deployment_.allow_exit(nullptr);
  expected_[member.host()].identity = Expectation::kNewId;
  Flags flags = {"--join=" + url_of(other, kPeerPort), "--strict-reconfig-check=false"};
  // It may lead during a later incident that waits for a hash check.
  if (deployment_.options().hash_checks) flags.emplace_back("--corrupt-check-time=1500ms");
  member.start(flags);
}

void Repairs::await_repair() {
  deployment_.repair();
  const auto repaired = [&](const MemberHost& member) {
    if (!member.running() || !member.ready() || member.has_alarm()) return false;
    if (member.progress().damage.found) return false;
    const Expectation& expected = expected_[member.host()];
    return member.members()->voters() == world_.members.size() &&
           member.members()->learners() == 0 &&
           (expected.identity != Expectation::kNewId || member.id() != expected.former_id);
  };
  deployment_.require("the autopilot to repair the cluster",
                      [&] { return std::ranges::all_of(world_.members, repaired); });
  if (kernel_.failure()) return;
  for (MemberHost& member : world_.members) {
    const Expectation& expected = expected_[member.host()];
    if (expected.identity == Expectation::kSameId && member.id() != expected.former_id) {
      kernel_.fail_safety(member.name() + " was replaced although its data was intact");
    }
    if (expected.sets_data_aside && !*member.disk().exists("/data/set-aside-1/member/snap/db")) {
      kernel_.fail_safety("the former data of " + member.name() + " is gone");
    }
  }
  deployment_.command_autopilot("Resume");  // the next incident has its own count of replacements
}

}  // namespace gatehouse::system_sim
