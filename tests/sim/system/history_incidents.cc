#include "tests/sim/system/history_incidents.h"

#include <string>
#include <vector>

namespace gatehouse::system_sim {
namespace {

enum class Use : uint8_t { kNever, kSometimes, kAlways };

struct Setup {
  const char* name;
  void (*run)(Deployment&);
  std::vector<HostId> sizes;
  Use autopilot = Use::kSometimes;
  Use grown = Use::kSometimes;
  bool assume_copy = false;
};

}  // namespace

void require_condition(Deployment& deployment, const MemberHost& member, std::string_view cause) {
  deployment.require(member.name() + " to report " + std::string(cause),
                     [&] { return member.has_condition(cause); });
}

HistoryIncident choose_history_incident(Kernel& kernel, uint64_t number) {
  using enum Use;
  static const Setup kSetups[] = {
      {"mistaken force", mistaken_force, {3, 3, 5}},
      {"deliberate force", deliberate_force, {2, 3, 3, 5}},
      {"deliberate force", deliberate_force, {5}, kAlways},
      {"founder wiped", founder_wiped_beside_its_cluster, {2, 3, 3, 5}, kNever, kAlways},
      {"moved while another is down", moved_while_another_is_down, {3}, kAlways},
      {"mistaken force", mistaken_force, {3}},
      {"founder returns first", founder_returns_first_and_empty, {3, 5}, kSometimes, kAlways},
      {"founder reset", founder_is_reset_while_its_peer_is_off, {2}, kSometimes, kAlways},
      {"leftover force", leftover_force, {3}},
      {"swapped volumes", swapped_volumes, {3, 5}},
      {"majority founds a cluster", majority_founds_another_cluster, {3, 5}, kNever, kNever},
      {"reverted with assume-copy", reverted_with_assume_copy, {1, 2, 3}, kAlways, kNever, true},
      {"founder's first copy", founder_returns_to_its_first_copy, {3}, kAlways, kAlways},
      {"first copy has led", first_copy_has_led, {2, 3}, kAlways, kAlways},
      {"majority reverted", majority_reverted, {3}, kNever},
      {"majority reverted, unknown history",
       majority_reverted_beside_unknown_history,
       {3},
       kAlways},
      {"renamed directories", renamed_directories, {1, 2, 3}},
      {"restore with a bump", restore_with_a_bump, {1, 2, 3}, kSometimes, kNever},
  };
  const Setup& setup = kSetups[number % std::size(kSetups)];
  const auto choose = [&kernel](Use use) {
    return use == kSometimes ? kernel.one_in(2) : use == kAlways;
  };
  return {setup.name,
          setup.run,
          {.lease_ttl_s = 10,
           .autopilot = choose(setup.autopilot),
           .members = setup.sizes[kernel.entropy().below(setup.sizes.size())],
           .grown = choose(setup.grown),
           .assume_copy = setup.assume_copy,
           .wrong_clocks = true}};
}

}  // namespace gatehouse::system_sim
