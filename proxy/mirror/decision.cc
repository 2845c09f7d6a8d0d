#include "proxy/mirror/decision.h"

#include <optional>

namespace gatehouse::mirror {

namespace {

Decision forward(Forwarded reason) { return {Action::kForward, reason}; }

// The mirror has the keys, but a member has a better answer.
Decision prefer_member(const Facts& f, Forwarded reason) {
  if (f.request != Request::kSerializable) return forward(reason);
  return {Action::kForward, reason, /*revocable=*/f.member_answers,
          /*linearize=*/f.disputed && !f.automatic};
}

// Why the mirror has nothing for this client.
std::optional<Forwarded> why_closed(const Facts& f) {
  const bool authenticated = f.permission != Permission::kAnonymous;
  if (f.condition.serves(authenticated)) return std::nullopt;
  const State state = f.condition.state();
  if (state == State::kFromDisk && !authenticated && f.request == Request::kSerializable) {
    return std::nullopt;
  }
  if (state == State::kTooLarge) return Forwarded::kLarge;
  if (state == State::kDenied) return Forwarded::kDenied;
  return state == State::kGuarded ? Forwarded::kUnauthorized : Forwarded::kLoading;
}

bool can_catch_up(const Facts& f) {
  const bool fed = f.automatic ? f.condition.supply == Supply::kWatch : !f.condition.stalled();
  return fed && f.can_reach && f.member_answers && f.may_wait;
}

Decision decide_watch(const Facts& f) {
  if (!f.can_reach) return forward(Forwarded::kOld);
  if (!f.fits) return forward(Forwarded::kUnsupported);
  // A member accepts a watcher in one round trip. It then moves to the mirror.
  if (f.automatic && f.member_answers) return forward(Forwarded::kLinearizable);
  return {f.permission == Permission::kUnchecked ? Action::kAuthorize : Action::kProbe};
}

Decision decide_linearizable(const Facts& f) {
  if (f.relayed) return forward(Forwarded::kOld);
  if (f.check == Check::kNone)
    return forward(f.older ? Forwarded::kRevision : Forwarded::kLinearizable);
  if (f.check != Check::kProbe) {
    // Only the watch can say which key has been deleted.
    const bool sound =
        f.condition.contents == Contents::kProven && f.condition.supply == Supply::kWatch;
    return sound && f.member_answers && f.may_wait ? Decision{Action::kProve}
                                                   : forward(Forwarded::kStale);
  }
  if (f.permission == Permission::kUnchecked) return {Action::kAuthorize};
  if (!f.probed) return f.may_wait ? Decision{Action::kProbe} : forward(Forwarded::kStale);
  // Its age does not matter, because a member has named the revision since the request arrived.
  if (!f.behind && f.condition.contents == Contents::kProven) return {Action::kServe};
  return can_catch_up(f) ? Decision{Action::kHold} : forward(Forwarded::kStale);
}

Decision decide_serializable(const Facts& f) {
  // An automatic mirror has to be as good as a member.
  if (f.automatic && f.member_answers && (!f.can_reach || f.overdue)) {
    return prefer_member(f, f.can_reach ? Forwarded::kStale : Forwarded::kOld);
  }
  // Only a member can say that there is no leader.
  if (f.requires_leader && (!f.member_answers || f.unconfirmed)) return forward(Forwarded::kStale);
  if (f.permission == Permission::kUnchecked) return {Action::kAuthorize};
  // In an outage, the mirror is the best that there is.
  if (f.disputed || (f.behind && (f.member_answers || f.lacks_write))) {
    return can_catch_up(f) ? Decision{Action::kHold} : prefer_member(f, Forwarded::kStale);
  }
  // Without checks, a compaction goes unnoticed. A borrowed mirror has none while it is not read.
  if (f.older && (f.rested || (f.borrowed && f.unconfirmed))) return forward(Forwarded::kRevision);
  return f.expired ? forward(Forwarded::kStale) : Decision{Action::kServe};
}

}  // namespace

Decision decide(const Facts& f) {
  if (const std::optional<Forwarded> reason = why_closed(f)) return forward(*reason);
  if (f.condition.contents == Contents::kMixed) return prefer_member(f, Forwarded::kLoading);
  const bool in_doubt = f.condition.contents != Contents::kProven || !f.condition.watched();
  if (f.automatic && in_doubt && f.member_answers) return prefer_member(f, Forwarded::kLoading);
  if (f.request == Request::kWatch) return decide_watch(f);
  return f.request == Request::kLinearizable ? decide_linearizable(f) : decide_serializable(f);
}

}  // namespace gatehouse::mirror
