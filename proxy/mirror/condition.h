// Condition: the state of a mirror, as three independent values. decide() (decision.h) says what they
// mean for a request. The feed and the keeper change them with Mirror::set_condition(). Any loop can
// also lower one with Mirror::doubt() or suspect(), until the feed has disproved that. Pure.
#pragma once

#include <cstdint>
#include <string_view>

namespace gatehouse::mirror {

// What the store's contents are worth.
enum class Contents : uint8_t {
  kNone,      // they have not been listed yet, or are known to be wrong
  kTooLarge,  // they were discarded because of --mirror-max-bytes
  kSaved,     // they are a previous process's copy (disk_copy.h), and no member has answered yet
  kMixed,     // they were listed, and then changed by a watch that may be of another history
  kUnproven,  // they were listed, but the cluster may have another history now (verifier.h)
  kProven,
};

// Who may be served.
enum class Audience : uint8_t {
  kUnknown,  // nobody, until a member has answered the first check
  kDenied,   // nobody: the proxy may not read the range, or authentication may just have begun
  kGuarded,  // clients that a member authorizes (services/authorizer.h)
  kAnyone,   // the cluster has no authentication
};

// What feeds the store.
enum class Supply : uint8_t {
  kList,         // nothing, until the range has been listed or compared
  kInterrupted,  // nothing, until the watch has resumed
  kRefused,      // nothing, and members have to take over the watchers. Final if it is automatic
  kBacklog,      // a watch whose progress reports are queued behind many events
  kWatch,
};

// The summary that /debug/mirrors shows.
enum class State : uint8_t { kLoading, kFromDisk, kServing, kGuarded, kDenied, kTooLarge };
std::string_view state_name(State state);

struct alignas(4) Condition {
  Contents contents = Contents::kNone;
  Audience audience = Audience::kUnknown;
  Supply supply = Supply::kList;

  bool listed() const { return contents >= Contents::kMixed; }
  bool watched() const { return supply >= Supply::kBacklog; }
  // No event will arrive soon enough for a request to wait for it.
  bool stalled() const { return supply == Supply::kList || supply == Supply::kRefused; }
  bool serves(bool authenticated) const {
    return listed() &&
           (audience == Audience::kAnyone || (authenticated && audience == Audience::kGuarded));
  }
  State state() const;
  // The invariants: only listed contents have a watch, and only contents have an audience.
  bool valid() const;

  friend bool operator==(const Condition&, const Condition&) = default;
};

}  // namespace gatehouse::mirror
