// The table of decide(), and the properties that hold for all facts.
#include "proxy/mirror/decision.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <initializer_list>
#include <string>
#include <utility>
#include <vector>

namespace gatehouse::mirror {
namespace {

std::string describe(const Decision& decision) {
  const std::vector<std::string> actions{"serve ",      "authorize",   "probe",
                                         "hold",        "prove range", "prove mirror",
                                         "prove alone", "share ",      "forward "};
  std::string text = actions[static_cast<size_t>(decision.action)];
  if (decision.action == Action::kServe) text += std::to_string(decision.revision);
  if (decision.action >= Action::kShare) text += name_of(decision.reason);
  if (decision.revocable) text += ", revocable";
  if (decision.linearize) text += ", linearized";
  return text;
}

using Fact = std::function<void(Facts&)>;
Fact is(bool Facts::* fact, bool value = true) {
  return [=](Facts& f) { f.*fact = value; };
}
Fact is(bool ProofFacts::* fact, bool value = true) {
  return [=](Facts& f) { f.proof.*fact = value; };
}
Fact is(int64_t Revisions::* revision, int64_t value) {
  return [=](Facts& f) { f.revisions.*revision = value; };
}
template <typename T>
Fact is(T Condition::* part, T value) {
  return [=](Facts& f) { f.condition.*part = value; };
}
template <typename T>
Fact is(T Facts::* fact, T value) {
  return [=](Facts& f) { f.*fact = value; };
}

// An anonymous serializable read of a healthy configured mirror.
constexpr Facts kOrdinary{.condition = {Contents::kProven, Audience::kAnyone, Supply::kWatch},
                          .revisions = {.mirror = 10, .oldest = 5, .permitted = 10},
                          .proof = {.cheap = true, .worthwhile = true, .shareable = true}};

TEST(Decide, Table) {
  const auto contents = [](Contents value) { return is(&Condition::contents, value); };
  const auto audience = [](Audience value) { return is(&Condition::audience, value); };
  const auto supply = [](Supply value) { return is(&Condition::supply, value); };
  const auto reply = [](Reply value) { return is(&Facts::reply, value); };
  const Fact automatic = is(&Facts::automatic);
  const Fact unmirrored = is(&Facts::mirrored, false);
  const Fact outage = is(&Facts::member_answers, false);
  const Fact disputed = is(&Facts::disputed);
  const Fact behind = is(&Revisions::needed, 11);
  const Fact older = is(&Revisions::requested, 7);
  const Fact unconfirmed = is(&Facts::unconfirmed);
  const Fact expired = is(&Facts::expired);
  const Fact linearizable = is(&Facts::request, Request::kLinearizable);
  const Fact watch = is(&Facts::request, Request::kWatch);
  const Fact guarded = audience(Audience::kGuarded);
  const Fact token = is(&Facts::permission, Permission::kUnchecked);
  const Fact granted = is(&Facts::permission, Permission::kGranted);
  const Fact waited = is(&Facts::may_wait, false);
  const Fact unproven = contents(Contents::kUnproven);
  const Fact unfed = supply(Supply::kList);
  const Fact saved = contents(Contents::kSaved);
  const Fact old_members = is(&Facts::can_reach, false);
  const Fact small_get = is(&Facts::small_get);
  const Fact costly = is(&ProofFacts::cheap, false);
  const Fact doubted = is(&ProofFacts::doubted);
  const Fact asked = is(&Revisions::asked, 8);
  const Fact changed = [](Facts& f) {
    f.changed = true;
    f.revisions.permitted = 8;
  };

  const std::vector<std::pair<std::vector<Fact>, std::string>> rows{
      {{}, "serve 10"},
      {{automatic}, "serve 10"},
      // No mirror.
      {{unmirrored}, "forward unmirrored"},
      {{unmirrored, is(&Facts::obstacle, Forwarded::kHot)}, "forward hot"},
      {{unmirrored, older}, "forward revision"},
      {{unmirrored, linearizable}, "forward linearizable"},
      {{unmirrored, linearizable, small_get}, "share linearizable"},
      {{unmirrored, linearizable, small_get, outage}, "forward linearizable"},
      {{unmirrored, linearizable, small_get, is(&Facts::saturated)}, "forward linearizable"},
      // An automatic mirror that is not as good as a member.
      {{automatic, old_members}, "forward old, revocable"},
      {{automatic, old_members, outage}, "serve 10"},
      {{automatic, is(&Facts::overdue)}, "forward stale, revocable"},
      {{automatic, is(&Facts::overdue), outage}, "serve 10"},
      {{is(&Facts::overdue)}, "serve 10"},
      // Linearizable reads.
      {{linearizable}, "prove range"},
      {{linearizable, old_members, automatic}, "prove range"},
      {{linearizable, guarded, token}, "prove range"},
      {{linearizable, is(&ProofFacts::whole)}, "prove mirror"},
      {{linearizable, costly}, "prove alone"},
      {{linearizable, is(&ProofFacts::shareable, false)}, "prove alone"},
      {{linearizable, is(&Facts::saturated)}, "prove alone"},
      {{linearizable, is(&ProofFacts::page)}, "prove range"},
      {{linearizable, is(&ProofFacts::page), costly}, "forward linearizable"},
      {{linearizable, older}, "forward revision"},
      {{linearizable, is(&ProofFacts::worthwhile, false)}, "prove range"},
      {{linearizable, is(&ProofFacts::worthwhile, false), automatic}, "forward linearizable"},
      {{linearizable, doubted}, "forward linearizable"},
      {{linearizable, doubted, is(&ProofFacts::point), is(&ProofFacts::whole)}, "prove range"},
      {{linearizable, guarded}, "forward unauthorized"},
      {{linearizable, unproven}, "forward stale"},
      {{linearizable, unproven, small_get}, "share stale"},
      {{linearizable, unproven, automatic}, "forward loading"},
      {{linearizable, outage}, "forward stale"},
      {{linearizable, is(&Facts::through_proxy)}, "forward old"},
      {{linearizable, automatic, supply(Supply::kBacklog)}, "forward stale"},
      {{linearizable, reply(Reply::kProven), is(&Revisions::proven, 12)}, "serve 12"},
      {{linearizable, reply(Reply::kUnproven), small_get}, "forward stale"},
      {{linearizable, reply(Reply::kRefused)}, "forward unauthorized"},
      // Contents and audience.
      {{contents(Contents::kNone), audience(Audience::kUnknown), unfed}, "forward loading"},
      {{contents(Contents::kTooLarge), audience(Audience::kUnknown), unfed}, "forward large"},
      {{audience(Audience::kUnknown)}, "forward loading"},
      {{audience(Audience::kDenied), granted}, "forward denied"},
      {{guarded}, "forward unauthorized"},
      {{guarded, outage}, "forward unauthorized"},
      {{guarded, token}, "authorize"},
      {{guarded, granted}, "serve 10"},
      {{token}, "authorize"},
      {{saved, unfed, outage}, "serve 10"},
      {{saved, unfed, outage, linearizable}, "forward loading"},
      {{saved, unfed, outage, granted}, "forward loading"},
      {{saved, unfed, outage, guarded}, "forward loading"},
      // In doubt.
      {{unproven}, "serve 10"},
      {{unproven, disputed}, "hold"},
      {{unproven, disputed, unfed}, "forward stale, revocable, linearized"},
      {{automatic, unproven}, "forward loading, revocable"},
      {{automatic, unproven, disputed}, "forward loading, revocable"},
      {{automatic, supply(Supply::kInterrupted)}, "forward loading, revocable"},
      {{automatic, supply(Supply::kRefused), guarded, granted}, "forward loading, revocable"},
      {{automatic, unproven, supply(Supply::kInterrupted), outage}, "serve 10"},
      {{automatic, contents(Contents::kMixed)}, "forward loading, revocable"},
      {{automatic, contents(Contents::kMixed), outage}, "forward loading"},
      // Behind what the client has seen.
      {{behind}, "hold"},
      {{behind, supply(Supply::kInterrupted)}, "hold"},
      {{behind, waited}, "forward stale, revocable"},
      {{behind, waited, reply(Reply::kOutdated)}, "forward stale, revocable, linearized"},
      {{behind, old_members}, "forward stale, revocable"},
      {{behind, automatic}, "hold"},
      {{behind, automatic, supply(Supply::kBacklog)}, "forward stale, revocable"},
      {{behind, outage}, "serve 10"},
      {{behind, outage, is(&Facts::lacks_write)}, "forward stale"},
      // Keys that have changed since the permission.
      {{changed}, "authorize"},
      {{changed, asked}, "serve 8"},
      {{changed, is(&Revisions::asked, 9)}, "forward unauthorized, revocable"},
      {{changed, outage}, "serve 8"},
      {{changed, outage, is(&Revisions::shown, 9)}, "forward unauthorized"},
      {{changed, asked, is(&Facts::permission_expired)}, "forward stale"},
      {{changed, asked, is(&Revisions::oldest, 9)}, "forward revision"},
      // Age.
      {{unconfirmed}, "serve 10"},
      {{expired}, "forward stale"},
      {{expired, outage}, "forward stale"},
      {{is(&Facts::requires_leader)}, "serve 10"},
      {{is(&Facts::requires_leader), outage}, "forward stale"},
      {{is(&Facts::requires_leader), unconfirmed}, "forward stale"},
      {{linearizable, is(&Facts::bound, Bound::kMet)}, "serve 10"},
      {{is(&Facts::bound, Bound::kExceeded)}, "prove range"},
      {{is(&Facts::bound, Bound::kExceeded), outage}, "forward stale, linearized"},
      // Other revisions.
      {{older, unconfirmed}, "serve 10"},
      {{older, is(&Facts::unchecked)}, "forward revision"},
      {{is(&Revisions::requested, 4)}, "forward revision"},
      {{is(&Revisions::requested, 11)}, "forward revision"},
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
    Facts facts = kOrdinary;
    for (const Fact& fact : rows[i].first) fact(facts);
    EXPECT_TRUE(facts.condition.valid()) << "row " << i;
    EXPECT_EQ(describe(decide(facts)), rows[i].second) << "row " << i;
  }
}

// The first promise that serving the read would break, or null.
const char* broken_by_serving(const Facts& f, int64_t revision) {
  const Revisions& at = f.revisions;
  if (f.reply == Reply::kProven) return revision == at.proven ? nullptr : "a proof's revision";
  if (f.request == Request::kWatch || f.linearizable()) return "a linearizable read needs a proof";
  if (f.condition.contents == Contents::kMixed) return "two histories are never mixed";
  const Audience least =
      f.permission == Permission::kGranted ? Audience::kGuarded : Audience::kAnyone;
  if (f.permission == Permission::kUnchecked || f.condition.audience < least) return "a permission";
  if (revision != (f.changed ? at.permitted : at.mirror)) return "nothing beyond the permission";
  if (revision < at.requested) return "no future revision";
  if (revision < at.needed && (f.member_answers || f.lacks_write)) return "no step back";
  return f.expired || f.disputed || (f.changed && f.permission_expired) ? "the age" : nullptr;
}

const char* broken_promise(const Facts& f) {
  const Decision decision = decide(f);
  const bool live =
      f.condition.contents == Contents::kProven && f.condition.supply == Supply::kWatch;
  switch (decision.action) {
    case Action::kServe:
      return broken_by_serving(f, decision.revision);
    case Action::kHold:
      return !f.linearizable() && f.member_answers && f.may_wait && (live || !f.automatic)
                 ? nullptr
                 : "only a wait that can end";
    case Action::kProveRange:
    case Action::kProveMirror:
    case Action::kProveAlone:
      return live && f.reply != Reply::kUnproven && f.revisions.requested == 0 ? nullptr
                                                                               : "one sound proof";
    case Action::kShare:
      return f.small_get && !f.saturated && f.reply == Reply::kNone ? nullptr : "one shared call";
    case Action::kForward:
      return !decision.revocable || f.member_answers ? nullptr : "no read goes round in circles";
    case Action::kAuthorize:
      return f.permission == Permission::kUnchecked || f.revisions.asked == 0 ? nullptr
                                                                              : "one more check";
    case Action::kProbe:
      break;
  }
  return f.request == Request::kWatch ? nullptr : "no read relies on the watch";
}

// Facts that are varied together, each through all of its values.
class Combinations {
 public:
  explicit Combinations(const Facts& facts) : facts_(facts) {}
  Facts& facts() { return facts_; }

  void vary(std::initializer_list<bool*> flags) {
    for (bool* flag : flags) vary(*flag, true);
  }
  template <typename T>
  void vary(T& fact, T last) {
    fact = T();
    digits_.emplace_back([&fact, last] {
      fact = fact == last ? T() : static_cast<T>(static_cast<int64_t>(fact) + 1);
      return fact != T();
    });
  }
  void vary_condition() {
    vary(facts_.condition.contents, Contents::kProven);
    vary(facts_.condition.audience, Audience::kAnyone);
    vary(facts_.condition.supply, Supply::kWatch);
    vary(facts_.permission, Permission::kGranted);
  }

  void expect_all_promises() {
    do {
      const char* const broken = facts_.condition.valid() ? broken_promise(facts_) : nullptr;
      if (broken != nullptr) FAIL() << broken << ": " << describe(decide(facts_));
    } while (std::ranges::any_of(digits_, [](const auto& advance) { return advance(); }));
  }

 private:
  Facts facts_;
  std::vector<std::function<bool()>> digits_;
};

TEST(Decide, KeepsItsPromisesForEverySerializableRead) {
  for (const int64_t needed : {0, 11}) {
    Combinations all(kOrdinary);
    Facts& f = all.facts();
    f.revisions.needed = needed;
    f.revisions.permitted = f.revisions.asked = 8;
    all.vary({&f.automatic, &f.can_reach, &f.overdue, &f.unchecked, &f.unconfirmed, &f.expired,
              &f.member_answers, &f.disputed, &f.requires_leader, &f.may_wait, &f.lacks_write,
              &f.changed, &f.permission_expired});
    all.vary_condition();
    all.expect_all_promises();
  }
}

TEST(Decide, KeepsItsPromisesForEveryOrderOfRevisions) {
  Combinations all(kOrdinary);
  Facts& f = all.facts();
  all.vary({&f.member_answers, &f.lacks_write, &f.changed, &f.may_wait, &f.unchecked});
  all.vary(f.bound, Bound::kExceeded);
  Revisions& at = f.revisions;
  for (int64_t* each :
       {&at.mirror, &at.oldest, &at.requested, &at.needed, &at.shown, &at.asked, &at.permitted}) {
    all.vary(*each, int64_t{3});
  }
  all.expect_all_promises();
}

TEST(Decide, KeepsItsPromisesForEveryLinearizableRead) {
  Combinations all(kOrdinary);
  Facts& f = all.facts();
  f.request = Request::kLinearizable;
  all.vary({&f.automatic, &f.member_answers, &f.saturated, &f.small_get, &f.proof.point,
            &f.proof.cheap, &f.proof.page, &f.proof.worthwhile, &f.proof.whole, &f.proof.doubted});
  all.vary(f.revisions.requested, int64_t{1});
  all.vary(f.reply, Reply::kOutdated);
  all.vary_condition();
  all.expect_all_promises();
}

TEST(Decide, KeepsItsPromisesForEveryWatcher) {
  Combinations all(kOrdinary);
  Facts& f = all.facts();
  f.request = Request::kWatch;
  all.vary({&f.automatic, &f.can_reach, &f.member_answers, &f.fits});
  all.vary_condition();
  all.expect_all_promises();
}

}  // namespace
}  // namespace gatehouse::mirror
