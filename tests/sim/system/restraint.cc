// The incidents of Repairs in which the autopilot must hold back.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "member/autopilot/disk_guard.h"
#include "tests/sim/system/repairs.h"

namespace gatehouse::system_sim {
namespace {

void fill_disk(MemberHost& member) {
  member.set_capacity(autopilot::DiskSpace{MemberHost::kDiskBytes}.reserve_bytes());
}

bool is_voter(const MemberHost& member) {
  return member.running() && member.ready() && member.members()->learners() == 0;
}

// As a bug would: the checksums stay valid.
void rewrite_value(backend::Backend& database, const std::string& value) {
  std::string row;
  std::string changed;
  database.read()->scan(backend::Bucket::kKey, "", "\x7f",
                        [&](std::string_view key, std::string_view record) {
                          if (record.ends_with(value)) {
                            row = key;
                            changed = record;
                          }
                          return true;
                        });
  CHECK(!row.empty());
  changed.back() = 'X';
  database.writer().put(backend::Bucket::kKey, row, changed);
  database.writer().end();
  const Status committed = database.commit();
  CHECK(committed.ok());
}

}  // namespace

MemberHost& Repairs::next_to(const MemberHost& member) {
  return world_.members[member.host() % world_.members.size()];
}

void Repairs::restart_all() {
  for (MemberHost& member : world_.members) deployment_.kill(member);
  deployment_.repair();
}

void Repairs::forbid(const std::string& what, const std::function<bool()>& condition) {
  if (deployment_.wait_until(8'000, condition)) kernel_.fail_safety(what);
}

void Repairs::full_minority() {
  MemberHost& member = deployment_.victim();
  fill_disk(member);
  deployment_.require("standby", [&] { return member.progress().standby.load(); });
  deployment_.wait(500);
  const uint64_t committed = member.progress().committed;
  forbid("a full minority raised NOSPACE or kept writing",
         [&] { return next_to(member).has_alarm() || member.progress().committed != committed; });
  member.set_capacity(MemberHost::kDiskBytes);
}

// Some of the majority may be down instead.
void Repairs::full_majority() {
  world_.promised_from_ms = kNever;
  MemberHost& first = deployment_.victim();
  fill_disk(first);
  MemberHost* member = &first;
  for (size_t i = 0; i < world_.members.size() / 2; ++i) {
    deployment_.wait(kernel_.one_in(2) ? 0 : 2000);
    member = &next_to(*member);
    kernel_.one_in(3) ? deployment_.kill(*member) : fill_disk(*member);
  }
  const MemberHost& witness = next_to(*member);
  deployment_.require("NOSPACE", [&] { return witness.has_alarm(); });
  forbid("NOSPACE was cleared while no majority had room", [&] { return !witness.has_alarm(); });
  for (MemberHost& each : world_.members) each.set_capacity(MemberHost::kDiskBytes);
}

void Repairs::wrong_directory_rolled_out() {
  world_.promised_from_ms = kNever;
  MemberHost* member = &deployment_.victim();
  for (int replaced = 0; replaced < 2; ++replaced) {
    deployment_.kill(*member);
    member->replace_disk(empty_disk());
    expected_[member->host()].identity = Expectation::kNewId;
    deployment_.start(*member);
    deployment_.require("a replacement",
                        [&] { return std::ranges::all_of(world_.members, is_voter); });
    member = &next_to(*member);
  }
  deployment_.kill(*member);
  Disk volume = member->copy_disk();
  member->replace_disk(empty_disk());
  kernel_.one_in(2) ? restart_all() : deployment_.start(*member);
  deployment_.require("the alert", [&] {
    return member->running() ||
           next_to(*member).metric("gatehouse_autopilot_replacements_stopped") == 1;
  });
  forbid("a third member was replaced", [&] { return member->running(); });
  if (kernel_.one_in(2)) {
    expected_[member->host()].identity = Expectation::kNewId;
    return deployment_.command_autopilot("Resume");
  }
  deployment_.kill(*member);
  member->replace_disk(std::move(volume));
}

void Repairs::paused() {
  world_.promised_from_ms = kNever;
  MemberHost& member = deployment_.victim();
  if (kernel_.one_in(2)) deployment_.kill(next_to(member));  // it misses the command
  deployment_.command_autopilot("Pause");
  for (MemberHost& each : world_.members) deployment_.kill(each);
  destroy_data(member);
  deployment_.repair();
  forbid("a member was replaced during a pause", [&] { return member.running(); });
  deployment_.command_autopilot("Resume");
}

void Repairs::diverged_member() {
  world_.promised_from_ms = kNever;
  MemberHost& member = deployment_.victim();
  const std::string value = "agreed " + std::to_string(kernel_.now_ms());
  deployment_.put("diverged", value);
  const int64_t revision = world_.history().revision();
  deployment_.require("verified data", [&] {
    return member.store().view()->revision() >= revision && !member.backend().adopted();
  });
  if (kernel_.failure()) return;
  deployment_.expect_corrupt(/*diverged=*/true);
  rewrite_value(member.backend(), value);
  deployment_.kill(member);
  deployment_.start(member);
  deployment_.require("the hash check to raise CORRUPT", [&] { return member.has_alarm(); });
  forbid("a member with valid checksums was replaced, or its alarm was cleared",
         [&] { return !member.has_alarm(); });
  destroy_data(member);  // the operator's choice
}

void Repairs::groundless_alarm() {
  world_.promised_from_ms = kNever;
  const MemberHost& blamed = deployment_.victim();
  if (kernel_.one_in(2)) deployment_.kill(next_to(blamed));
  deployment_.compact();
  deployment_.expect_corrupt(/*diverged=*/false);
  deployment_.raise_corrupt(blamed.id());
  deployment_.write_directly(1);
}

// After a power failure, a copy and the members that missed a write are a majority.
void Repairs::older_copy_votes() {
  world_.promised_from_ms = kNever;
  MemberHost& member = deployment_.victim();
  MemberHost* lagging = &member;
  for (size_t i = 0; i < world_.members.size() / 2; ++i) {
    lagging = &next_to(*lagging);
    deployment_.kill(*lagging);
  }
  Disk copy = member.copy_disk();
  deployment_.write_directly(5);
  for (MemberHost& each : world_.members) deployment_.kill(each);
  member.replace_disk(std::move(copy));
  expected_[member.host()].identity = Expectation::kEither;
  deployment_.start(next_to(*lagging));
}

// The same, but all members that have the write stay down.
void Repairs::older_copy_waits() {
  world_.promised_from_ms = kNever;
  std::vector<MemberHost*> returning = {&deployment_.victim()};
  while (returning.size() < world_.members.size() / 2) {
    returning.push_back(&next_to(*returning.back()));
  }
  MemberHost& member = next_to(*returning.back());
  // Only the peers can expose a snapshot of the volume, once they have surveyed the member again.
  const bool snapshot = kernel_.one_in(2);
  Disk copy;
  if (snapshot) {
    copy = member.copy_disk();
    deployment_.write_directly(2);
    deployment_.wait(8'000);
  }
  // A frozen leader returns without knowing that it was deposed.
  const bool frozen = !snapshot && kernel_.one_in(2);
  for (MemberHost* each : returning) {
    frozen ? kernel_.freeze(each->host(), true) : deployment_.kill(*each);
  }
  if (!snapshot) copy = member.copy_disk();
  deployment_.write_directly(5);
  for (MemberHost& each : world_.members) {
    if (std::ranges::count(returning, &each) == 0) deployment_.kill(each);
  }
  member.replace_disk(std::move(copy));
  if (!snapshot) member.recreate_files();
  expected_[member.host()].identity = Expectation::kEither;
  deployment_.start(member);
  deployment_.wait(kernel_.between(0, 2000));
  for (MemberHost* each : returning) {
    frozen ? kernel_.freeze(each->host(), false) : deployment_.start(*each);
  }
  if (kernel_.one_in(2)) {
    deployment_.kill(member);
    deployment_.start(member);
  }
  if (deployment_.wait_until(14'000, [&] { return member.ready(); })) {
    kernel_.fail_safety("an older copy formed a majority without the last writes");
  }
}

void Repairs::moved_directories() {
  world_.promised_from_ms = kNever;
  const bool all = kernel_.one_in(2);
  for (MemberHost& member : world_.members) {
    if (!all && kernel_.one_in(2)) continue;
    deployment_.kill(member);
    member.recreate_files();
  }
}

}  // namespace gatehouse::system_sim
