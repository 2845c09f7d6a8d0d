// The table of decide(), and the properties that hold for any facts.
#include "proxy/mirror/decision.h"

#include <gtest/gtest.h>

#include <functional>
#include <random>
#include <string>
#include <vector>

#include "tests/common/seed.h"

namespace gatehouse::mirror {
namespace {

std::string describe(const Decision& decision) {
  const std::vector<std::string> actions{"serve", "authorize", "probe",
                                         "prove", "hold",      "forward "};
  std::string text = actions[static_cast<size_t>(decision.action)];
  if (decision.action == Action::kForward) text += name_of(decision.reason);
  if (decision.revocable) text += ", revocable";
  if (decision.linearize) text += ", linearized";
  return text;
}

using Fact = std::function<void(Facts&)>;
Fact is(bool Facts::*fact, bool value = true) {
  return [=](Facts& f) { f.*fact = value; };
}
Fact is(Contents contents) {
  return [=](Facts& f) { f.condition.contents = contents; };
}
Fact is(Audience audience) {
  return [=](Facts& f) { f.condition.audience = audience; };
}
Fact is(Supply supply) {
  return [=](Facts& f) { f.condition.supply = supply; };
}
Fact is(Request request) {
  return [=](Facts& f) { f.request = request; };
}
Fact is(Check check) {
  return [=](Facts& f) { f.check = check; };
}
Fact is(Permission permission) {
  return [=](Facts& f) { f.permission = permission; };
}

TEST(Decide, Table) {
  const Fact automatic = is(&Facts::automatic), borrowed = is(&Facts::borrowed);
  const Fact outage = is(&Facts::member_answers, false), disputed = is(&Facts::disputed);
  const Fact behind = is(&Facts::behind), older = is(&Facts::older);
  const Fact unconfirmed = is(&Facts::unconfirmed), expired = is(&Facts::expired);
  const Fact linearizable = [](Facts& f) {
    f.request = Request::kLinearizable;
    f.check = Check::kProbe;
  };
  const Fact watch = is(Request::kWatch);
  const Fact by_proof = is(Check::kProveRange);
  const Fact probed = is(&Facts::probed);
  const Fact guarded = is(Audience::kGuarded), token = is(Permission::kUnchecked);
  const Fact granted = is(Permission::kGranted), waited = is(&Facts::may_wait, false);
  const Fact unproven = is(Contents::kUnproven), unfed = is(Supply::kList);
  const Fact saved = is(Contents::kSaved), old_members = is(&Facts::can_reach, false);

  // Each row changes an anonymous serializable read of a healthy configured mirror.
  const std::vector<std::pair<std::vector<Fact>, std::string>> rows{
      {{}, "serve"},
      {{automatic}, "serve"},
      // An automatic mirror that is not as good as a member.
      {{automatic, old_members}, "forward old, revocable"},
      {{automatic, old_members, outage}, "serve"},
      {{automatic, is(&Facts::overdue)}, "forward stale, revocable"},
      {{automatic, is(&Facts::overdue), outage}, "serve"},
      {{is(&Facts::overdue)}, "serve"},
      // Proofs.
      {{linearizable, by_proof}, "prove"},
      {{linearizable, by_proof, probed}, "prove"},
      {{linearizable, by_proof, old_members}, "prove"},
      {{linearizable, by_proof, automatic, old_members}, "prove"},
      {{linearizable, by_proof, guarded, token}, "prove"},
      {{linearizable, by_proof, guarded}, "forward unauthorized"},
      {{linearizable, by_proof, unproven}, "forward stale"},
      {{linearizable, by_proof, outage}, "forward stale"},
      {{linearizable, by_proof, is(&Facts::relayed)}, "forward old"},
      {{linearizable, by_proof, automatic, is(Supply::kBacklog)}, "forward stale"},
      // Contents and audience.
      {{is(Contents::kNone), is(Audience::kUnknown), unfed}, "forward loading"},
      {{is(Contents::kTooLarge), is(Audience::kUnknown), unfed}, "forward large"},
      {{is(Audience::kUnknown)}, "forward loading"},
      {{is(Audience::kDenied), granted}, "forward denied"},
      {{guarded}, "forward unauthorized"},
      {{guarded, outage}, "forward unauthorized"},
      {{guarded, token}, "authorize"},
      {{guarded, granted}, "serve"},
      {{token}, "authorize"},
      {{saved, unfed, outage}, "serve"},
      {{saved, unfed, outage, linearizable}, "forward loading"},
      {{saved, unfed, outage, granted}, "forward loading"},
      {{saved, unfed, outage, guarded}, "forward loading"},
      // In doubt.
      {{unproven}, "serve"},
      {{unproven, disputed}, "hold"},
      {{unproven, disputed, unfed}, "forward stale, revocable, linearized"},
      {{automatic, unproven}, "forward loading, revocable"},
      {{automatic, unproven, disputed}, "forward loading, revocable"},
      {{automatic, is(Supply::kInterrupted)}, "forward loading, revocable"},
      {{automatic, is(Supply::kRefused), guarded, granted}, "forward loading, revocable"},
      {{automatic, unproven, is(Supply::kInterrupted), outage}, "serve"},
      {{automatic, is(Contents::kMixed)}, "forward loading, revocable"},
      {{automatic, is(Contents::kMixed), outage}, "forward loading"},
      // Behind what the client has seen.
      {{behind}, "hold"},
      {{behind, is(Supply::kInterrupted)}, "hold"},
      {{behind, waited}, "forward stale, revocable"},
      {{behind, old_members}, "forward stale, revocable"},
      {{behind, automatic}, "hold"},
      {{behind, automatic, is(Supply::kBacklog)}, "forward stale, revocable"},
      {{behind, outage}, "serve"},
      {{behind, outage, is(&Facts::lacks_write)}, "forward stale"},
      // Age.
      {{unconfirmed}, "serve"},
      {{expired}, "forward stale"},
      {{expired, outage}, "forward stale"},
      {{is(&Facts::requires_leader)}, "serve"},
      {{is(&Facts::requires_leader), outage}, "forward stale"},
      {{is(&Facts::requires_leader), unconfirmed}, "forward stale"},
      {{older, unconfirmed}, "serve"},
      {{older, is(&Facts::rested)}, "forward revision"},
      {{older, automatic, borrowed, guarded, granted}, "serve"},
      {{older, automatic, borrowed, guarded, granted, unconfirmed}, "forward revision"},
      // Linearizable reads.
      {{linearizable}, "probe"},
      {{linearizable, guarded, token}, "authorize"},
      {{linearizable, waited}, "forward stale"},
      {{linearizable, probed}, "serve"},
      {{linearizable, probed, guarded, granted, expired}, "serve"},
      {{linearizable, probed, behind}, "hold"},
      {{linearizable, probed, unproven}, "hold"},
      {{linearizable, probed, behind, outage}, "forward stale"},
      {{linearizable, is(Check::kNone)}, "forward linearizable"},
      {{linearizable, is(Check::kNone), older}, "forward revision"},
      {{linearizable, automatic}, "probe"},
      {{linearizable, automatic, guarded, token}, "authorize"},
      {{linearizable, automatic, unproven}, "forward loading"},
      {{linearizable, automatic, probed, behind, is(Supply::kBacklog)}, "forward stale"},
      // New watchers.
      {{watch}, "probe"},
      {{watch, guarded, token}, "authorize"},
      {{watch, guarded}, "forward unauthorized"},
      {{watch, is(&Facts::fits, false)}, "forward unsupported"},
      {{watch, old_members}, "forward old"},
      {{watch, automatic}, "forward linearizable"},
      {{watch, automatic, outage}, "probe"},
  };
  for (size_t i = 0; i < rows.size(); ++i) {
    Facts facts{.condition = {Contents::kProven, Audience::kAnyone, Supply::kWatch}};
    for (const Fact& fact : rows[i].first) fact(facts);
    EXPECT_TRUE(facts.condition.valid()) << "row " << i;
    EXPECT_EQ(describe(decide(facts)), rows[i].second) << "row " << i;
  }
}

TEST(Decide, Properties) {
  std::mt19937_64 random(test_seed());
  for (int i = 0; i < 200'000; ++i) {
    Facts f{.condition = {static_cast<Contents>(random() % 6), static_cast<Audience>(random() % 4),
                          static_cast<Supply>(random() % 5)},
            .request = static_cast<Request>(random() % 3),
            .permission = static_cast<Permission>(random() % 3),
            .check = static_cast<Check>(random() % 5)};
    if (!f.condition.valid()) continue;
    for (bool* fact :
         {&f.automatic, &f.borrowed, &f.can_reach, &f.overdue, &f.rested, &f.unconfirmed,
          &f.expired, &f.member_answers, &f.disputed, &f.requires_leader, &f.older, &f.fits,
          &f.probed, &f.behind, &f.lacks_write, &f.may_wait}) {
      *fact = random() % 2 == 0;
    }
    const Decision decision = decide(f);
    if (decision.action == Action::kServe) {
      ASSERT_NE(f.condition.contents, Contents::kMixed);
      ASSERT_NE(f.permission, Permission::kUnchecked);
      ASSERT_GE(f.condition.audience,
                f.permission == Permission::kGranted ? Audience::kGuarded : Audience::kAnyone);
      ASSERT_TRUE(f.request == Request::kSerializable ||
                  (f.check == Check::kProbe && f.probed && !f.behind &&
                   f.condition.contents == Contents::kProven));
      ASSERT_FALSE(f.behind && f.member_answers);
    }
    if (decision.action == Action::kHold) {
      ASSERT_TRUE(f.member_answers && f.may_wait);
      ASSERT_TRUE(!f.automatic || (f.condition.contents == Contents::kProven &&
                                   f.condition.supply == Supply::kWatch));
    }
    ASSERT_TRUE(!decision.revocable || f.member_answers);  // or a read would go round in circles
  }
}

}  // namespace
}  // namespace gatehouse::mirror
