// decide(): who answers a read or a new watch, and at which revision. The services gather the facts,
// act on the decision, and ask again after each step, until the request has been served or forwarded.
// Every rule about freshness and permission is here.
//
// An automatic mirror is only an optimization: it holds a request only while its watch is expected
// to deliver within a round trip. A configured one also holds requests while it recovers.
//
// Pure.
#pragma once

#include <cstddef>
#include <cstdint>

#include "etcd/range_query.h"
#include "proxy/mirror/condition.h"
#include "proxy/mirror/forwarded.h"
#include "proxy/mirror/keys.h"

namespace gatehouse::mirror {

// A proof of so many keys and bytes costs a member about as much as any call.
inline constexpr size_t kCheapProofKeys = 100;
inline constexpr size_t kCheapProofBytes = size_t{256} << 10;
// A smaller response to a linearizable read saves too little to make up for a mirror's watch.
inline constexpr size_t kWorthwhileBytes = size_t{4} << 10;

enum class Request : uint8_t { kSerializable, kLinearizable, kWatch };
// Whether the mirror's age is within the client's own limit, which overrides the kind of read.
enum class Bound : uint8_t { kNone, kMet, kExceeded };
enum class Permission : uint8_t { kAnonymous, kUnchecked, kGranted };

// What a member has said about this read so far.
enum class Reply : uint8_t {
  kNone,
  kProven,
  kUnproven,  // its proof has failed, or was inconclusive
  kRefused,   // the client's permission was not confirmed
  kOutdated,  // it was forwarded, and the member lacked the revision that it needs
};

// What a linearizable read would cost as a proof.
struct ProofFacts {
  bool point = false;       // a proof of one key is never inconclusive
  bool cheap = false;       // see kCheapProofKeys
  bool page = false;        // a member would read only a small part of the range
  bool worthwhile = false;  // see kWorthwhileBytes
  // The mirror is cheap as a whole, the client may read it, and other reads could share its proof.
  bool whole = false;
  bool shareable = false;  // it may share a call with other ranges
  bool doubted = false;    // see Mirror::wants_proof()
};
// Sets the first four.
ProofFacts measure_proof(const Tree& tree, const etcd::RangeQuery& query);

// 0 stands for none.
struct Revisions {
  int64_t mirror = 0;
  int64_t oldest = 0;     // that the mirror can show
  int64_t requested = 0;  // in the past
  int64_t needed = 0;     // the client has seen this one
  int64_t shown = 0;      // any client may have seen this one
  int64_t asked = 0;      // the mirror's, when this read asked for its permission
  int64_t permitted = 0;  // as of which a member has allowed the read
  int64_t proven = 0;
};

struct Facts {
  // The mirror. If none has the range, `obstacle` says why.
  bool mirrored = true;
  Forwarded obstacle = Forwarded::kUnmirrored;
  Condition condition;
  bool automatic = false;
  bool can_reach = true;     // see Mirror::can_reach()
  bool through_proxy = false;  // see Mirror::through_proxy()
  bool overdue = false;      // see Mirror::overdue()
  bool unchecked = false;  // its periodic check has been omitted, and may have missed a compaction
  bool unconfirmed = false;  // no member has confirmed its revision for some seconds
  bool expired = false;      // nor within --max-stale

  // The cluster.
  bool member_answers = true;
  bool disputed = false;   // see Mirror::disputed()
  bool saturated = false;  // see upstream::Questions::saturated()

  // The request.
  Request request = Request::kSerializable;
  Bound bound = Bound::kNone;
  Permission permission = Permission::kAnonymous;
  Reply reply = Reply::kNone;
  Revisions revisions;
  bool requires_leader = false;
  bool may_wait = true;  // false once a wait has failed
  // Of a watcher: the mirror has its start, and takes its range and filters.
  bool fits = true;
  // Of a linearizable read.
  bool small_get = false;  // it can share a call as it is
  ProofFacts proof;
  // Of a serializable read.
  bool lacks_write = false;  // the mirror lacks a change to the range that a client has just seen
  bool changed = false;      // its keys have changed since the permission was given
  bool permission_expired = false;  // that was longer ago than the bound or --max-stale allow

  bool linearizable() const {
    return bound == Bound::kNone ? request == Request::kLinearizable : bound == Bound::kExceeded;
  }
};

enum class Action : uint8_t {
  kServe,
  kAuthorize,    // ask a member for the client's permission
  kProbe,        // hold a new watcher until a member has named its revision
  kHold,         // until the mirror is proven and has the revision
  kProveRange,   // in a shared call
  kProveMirror,  // likewise
  kProveAlone,   // in a call that waits in the queue, as the read would
  kShare,        // forward it in a shared call
  kForward,
};

struct Decision {
  Action action = Action::kServe;
  // For kServe, the revision that counts as current. For kHold and kForward, the least that will do.
  int64_t revision = 0;
  // The rest is for kShare and kForward.
  Forwarded reason = Forwarded::kUnmirrored;
  // The mirror could serve it in an outage. If no member answers, decide again instead of waiting.
  bool revocable = false;
  // Send it as linearizable, because a member's own data may be too old.
  bool linearize = false;

  friend bool operator==(const Decision&, const Decision&) = default;
};

Decision decide(const Facts& facts);

}  // namespace gatehouse::mirror
