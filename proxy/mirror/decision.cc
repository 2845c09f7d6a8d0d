#include "proxy/mirror/decision.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "proxy/mirror/range.h"

namespace gatehouse::mirror {

namespace {

bool is_serializable(const Facts& f) { return f.request != Request::kWatch && !f.linearizable(); }

Decision forward(Forwarded reason) { return {.action = Action::kForward, .reason = reason}; }

// The mirror has the keys, but a member has a better answer.
Decision prefer_member(const Facts& f, Forwarded reason) {
  if (!is_serializable(f)) return forward(reason);
  return {.action = Action::kForward,
          .revision = f.revisions.needed,
          .reason = reason,
          .revocable = f.member_answers,
          .linearize = f.disputed && !f.automatic};
}

Forwarded why_unmirrored(const Facts& f) {
  if (f.revisions.requested != 0) return Forwarded::kRevision;
  return f.linearizable() ? Forwarded::kLinearizable : f.obstacle;
}

// Why the mirror has nothing for this client.
std::optional<Forwarded> why_closed(const Facts& f) {
  const bool authenticated = f.permission != Permission::kAnonymous;
  if (f.condition.serves(authenticated)) return std::nullopt;
  const State state = f.condition.state();
  if (state == State::kFromDisk && !authenticated && is_serializable(f)) return std::nullopt;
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
  const ProofFacts& proof = f.proof;
  if (f.through_proxy) return forward(Forwarded::kOld);
  // A proof says nothing about the past, and must not cost more than the read.
  if (f.revisions.requested != 0) return forward(Forwarded::kRevision);
  if ((proof.page && !proof.cheap) ||
      (f.automatic && !proof.worthwhile && f.bound == Bound::kNone) ||
      (proof.doubted && !proof.point)) {
    return forward(Forwarded::kLinearizable);
  }
  // Only the watch can say which key has been deleted.
  const bool sound =
      f.condition.contents == Contents::kProven && f.condition.supply == Supply::kWatch;
  if (!sound || !f.member_answers || !f.may_wait) return forward(Forwarded::kStale);
  if (f.saturated) return {Action::kProveAlone};
  if (proof.whole && !proof.doubted) return {Action::kProveMirror};
  return {proof.cheap && proof.shareable ? Action::kProveRange : Action::kProveAlone};
}

// The keys have changed since the permission was given, which may have been revoked meanwhile. A
// member is asked once more. After that, or in an outage, the client gets them as they were then,
// unless it may have seen them newer or they are too old.
Decision serve_within_permission(const Facts& f) {
  const Revisions& at = f.revisions;
  if (f.member_answers && at.asked == 0) return {Action::kAuthorize};
  const int64_t needed = std::max(at.needed, f.member_answers ? at.asked : at.shown);
  if (at.permitted < std::max({needed, at.requested, int64_t{1}})) {
    return {Action::kForward, needed, Forwarded::kUnauthorized, /*revocable=*/f.member_answers};
  }
  if (f.permission_expired) {
    return {.action = Action::kForward,
            .reason = Forwarded::kStale,
            .linearize = f.bound != Bound::kNone};
  }
  if (at.permitted < at.oldest) return forward(Forwarded::kRevision);
  return {Action::kServe, at.permitted};
}

Decision decide_serializable(const Facts& f) {
  const Revisions& at = f.revisions;
  // An automatic mirror has to be as good as a member.
  if (f.automatic && f.member_answers && (!f.can_reach || f.overdue)) {
    return prefer_member(f, f.can_reach ? Forwarded::kStale : Forwarded::kOld);
  }
  // Only a member can say that there is no leader.
  if (f.requires_leader && (!f.member_answers || f.unconfirmed)) return forward(Forwarded::kStale);
  if (f.permission == Permission::kUnchecked) return {Action::kAuthorize};
  // In an outage, the mirror is the best that there is.
  if (f.disputed || (at.needed > at.mirror && (f.member_answers || f.lacks_write))) {
    return can_catch_up(f) ? Decision{Action::kHold, at.needed}
                           : prefer_member(f, Forwarded::kStale);
  }
  const bool other_revision = at.requested != 0 && at.requested != at.mirror;
  if (other_revision && f.unchecked) return forward(Forwarded::kRevision);
  if (f.expired) return forward(Forwarded::kStale);
  if (other_revision && (at.requested > at.mirror || at.requested < at.oldest)) {
    return forward(Forwarded::kRevision);
  }
  return f.changed ? serve_within_permission(f) : Decision{Action::kServe, at.mirror};
}

Decision choose_source(const Facts& f) {
  if (f.reply == Reply::kRefused) return forward(Forwarded::kUnauthorized);
  if (f.reply == Reply::kUnproven) return forward(Forwarded::kStale);
  if (!f.mirrored) return forward(why_unmirrored(f));
  if (f.reply == Reply::kProven) return {Action::kServe, f.revisions.proven};
  if (const std::optional<Forwarded> reason = why_closed(f)) return forward(*reason);
  if (f.condition.contents == Contents::kMixed) return prefer_member(f, Forwarded::kLoading);
  const bool in_doubt = f.condition.contents != Contents::kProven || !f.condition.watched();
  if (f.automatic && in_doubt && f.member_answers) return prefer_member(f, Forwarded::kLoading);
  if (f.request == Request::kWatch) return decide_watch(f);
  return f.linearizable() ? decide_linearizable(f) : decide_serializable(f);
}

}  // namespace

ProofFacts measure_proof(const Tree& tree, const etcd::RangeQuery& query) {
  const bool point = query.range().point();
  const size_t keys = point ? 1 : tree.count(query.range());
  const etcd::RangeQuery whole{.key = query.key, .range_end = query.range_end};
  const bool limited = query.limit > 0 && std::cmp_less(query.limit, keys / 2);
  return {.point = point,
          .cheap = keys <= kCheapProofKeys && !rows_exceed(tree, whole, kCheapProofBytes),
          .page = query.count_only || query.keys_only || (limited && !needs_sorting(query)),
          .worthwhile = rows_exceed(tree, query, kWorthwhileBytes)};
}

Decision decide(const Facts& f) {
  Decision decision = choose_source(f);
  if (decision.action != Action::kForward) return decision;
  if (f.bound == Bound::kExceeded || (decision.revocable && f.reply == Reply::kOutdated)) {
    decision.linearize = true;
  }
  const bool shares = f.small_get && f.linearizable() && f.reply == Reply::kNone &&
                      f.member_answers && !f.saturated;
  if (shares) decision.action = Action::kShare;
  return decision;
}

}  // namespace gatehouse::mirror
