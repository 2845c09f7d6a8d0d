// decide(): whether a mirror serves a request. The services gather the facts, act on the decision,
// and ask again after each step, until the request has been served or forwarded.
//
// An automatic mirror is only an optimization: it holds a request only while its watch is expected
// to deliver within a round trip. A configured one also holds requests while it recovers.
//
// Pure.
#pragma once

#include <cstdint>

#include "proxy/mirror/condition.h"
#include "proxy/mirror/forwarded.h"
#include "proxy/mirror/read_check.h"

namespace gatehouse::mirror {

enum class Request : uint8_t { kSerializable, kLinearizable, kWatch };
enum class Permission : uint8_t { kAnonymous, kUnchecked, kGranted };

struct Facts {
  // The mirror.
  Condition condition;
  bool automatic = false;
  bool borrowed = false;
  bool can_reach = true;     // see Mirror::can_reach()
  bool relayed = false;      // see Mirror::relayed()
  bool overdue = false;      // see Mirror::overdue()
  bool rested = false;       // its last check was omitted
  bool unconfirmed = false;  // no member has confirmed its revision for some seconds
  bool expired = false;      // nor within --max-stale

  // The cluster.
  bool member_answers = true;
  bool disputed = false;  // see Mirror::disputed()

  // The request.
  Request request = Request::kSerializable;
  Permission permission = Permission::kAnonymous;
  bool fits = true;  // of a watcher: the mirror has its start, and takes its range and filters
  bool requires_leader = false;
  bool older = false;        // it asks for a past revision
  Check check = Check::kNone;  // of a linearizable read
  bool probed = false;       // a member has named the revision that it needs
  bool behind = false;       // the mirror lacks the revision that it needs
  bool lacks_write = false;  // or even a change to the range that a client has just seen
  bool may_wait = true;      // false once a wait has failed
};

enum class Action : uint8_t {
  kServe,
  kAuthorize,  // ask a member for the client's permission
  kProbe,      // hold it until a member has named its revision, and the mirror has that
  kProve,      // answer it from a proof (services/read_proofs.h), or else forward it
  kHold,       // until the mirror is proven and has the revision
  kForward,
};

struct Decision {
  Action action = Action::kServe;
  // The rest is for kForward.
  Forwarded reason = Forwarded::kUnmirrored;
  // The mirror could serve it in an outage. If no member answers, decide again instead of waiting.
  bool revocable = false;
  // Send a serializable read as linearizable, because a restarted member may lack what the client
  // has seen.
  bool linearize = false;

  friend bool operator==(const Decision&, const Decision&) = default;
};

Decision decide(const Facts& facts);

}  // namespace gatehouse::mirror
