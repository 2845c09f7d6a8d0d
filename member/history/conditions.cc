#include "member/history/conditions.h"

#include <optional>
#include <string>
#include <utility>

namespace gatehouse::history {
namespace {

using etcd::Condition;

constexpr char kSaveFirst[] = "run `gatehousectl snapshot save FILE` on this member, stop it, ";

Condition lost_writes(const Situation& s) {
  return {"lost_writes",
          true,
          s.progress.log_directory + " has committed writes that the leader lacks",
          {"To keep them, run `gatehousectl snapshot save FILE` on this member, and restore the "
           "cluster from that file",
           "To continue without them, " + (kSaveFirst + replacement_steps(s.options, s.own, ""))}};
}

Condition second_founding(const Situation& s, const PeerHistory& peer) {
  Condition condition = explain_conflict(s.options, s.own, peer);
  condition.cause = etcd::kSecondFounding;
  condition.description =
      "this member has founded a second cluster on an empty directory: " + condition.description;
  condition.remedies.back() = "To keep this member's data, stop the former members and restart it";
  return condition;
}

Condition superseded_copy(const Situation& s) {
  return {"superseded_copy",
          true,
          "the cluster of " + s.evidence.caller_url +
              " has continued from another copy of this member's data",
          {"To join that cluster, " +
               (kSaveFirst + replacement_steps(s.options, s.own, s.evidence.caller_url)),
           "To continue from this data instead, restart it once with --force-new-cluster"}};
}

Condition abandoned(const Situation& s) {
  const Evidence& seen = s.evidence;
  const std::string url = seen.fork && seen.conflict ? seen.conflict->url : "";
  std::string description = "this member does not vote, because " +
                            (url.empty() ? "another member" : url) +
                            " has continued without it after --force-new-cluster";
  // The other voter of two has no quorum without the forced one.
  std::vector<std::string> remedies = {
      "To join that cluster, " +
          (kSaveFirst + replacement_steps(s.options, s.own, url, /*listed=*/false)),
      "To keep this data and discard that cluster's later writes, stop its members and move their "
      "data aside, then " +
          (s.own.voters.size() == 2 ? "restart this member once with --force-new-cluster"
                                    : "delete " + seen.abandoned_path)};
  if (!seen.fork) {
    description += ". That member does not answer, so their revisions cannot be compared";
  } else if (s.own.revision <= seen.fork->left_at.revision) {
    description += ". That member has every revision of this one";
  } else {
    description += ". That member lacks revisions " +
                   std::to_string(seen.fork->left_at.revision + 1) + " to " +
                   std::to_string(s.own.revision) + " of this one";
    std::swap(remedies.front(), remedies.back());
  }
  return {"abandoned", true, description, std::move(remedies)};
}

Condition predates_peer(const Situation& s) {
  const bool answers = s.evidence.caller_index != 0;
  return {"predates_peer",
          true,
          "this member does not lead, because its data predates the member at " +
              s.evidence.caller_url + (answers ? "" : ", which does not answer"),
          {answers ? "Start the other members; this one then rejoins" : "Make that URL reachable",
           "To continue from this data instead, restart once with --force-new-cluster"}};
}

Condition unconfirmed_copy(const Situation& s) {
  const bool proven = s.evidence.proven_copy;
  Condition condition{"unconfirmed_copy", true,
                      proven ? "this member runs on a copy of its data"
                             : "this member was started with --autopilot-assume-copy"};
  condition.description += " and does not vote, because ";
  if (s.own.voters.size() == 1) {
    condition.description +=
        "it knows no other voter that could confirm that it has the last writes";
  } else {
    condition.description += "the last writes may exist only on " + s.evidence.awaited_voters;
    condition.remedies.emplace_back("Start or repair those members");
  }
  condition.remedies.push_back(std::string("If ") + (proven ? "the copy" : "its data") +
                               " is up to date, or to continue without those writes, run `touch " +
                               shell_word(CopyDetector::consent_path(s.options.data_dir)) + "`");
  return condition;
}

std::optional<Condition> stopping_condition(Row row, const Situation& s) {
  const std::optional<PeerHistory>& peer = s.evidence.conflict;
  switch (row) {
    case Row::kLostWrites:
      return lost_writes(s);
    case Row::kSecondFounding:
      CHECK(peer.has_value());
      return second_founding(s, *peer);
    case Row::kSupersededCopy:
      return superseded_copy(s);
    case Row::kAbandoned:
      return abandoned(s);
    case Row::kStandby:
      return Condition{"standby",
                       true,
                       "this member is on standby because its disk is low",
                       {"Free or add space for " + s.progress.database_directory + " and " +
                        s.progress.log_directory}};
    case Row::kOtherHistory:
      if (peer) return explain_conflict(s.options, s.own, *peer);
      return Condition{"other_history",
                       true,
                       "this member has no leader, and has refused a peer of another history",
                       {"Run `gatehousectl doctor` with the endpoints of all members"}};
    case Row::kPredatesPeer:
      return predates_peer(s);
    case Row::kUnconfirmedCopy:
      return unconfirmed_copy(s);
    case Row::kOutdatedCopy:
    case Row::kServing:
      break;
  }
  return std::nullopt;
}

Condition other_side(const Situation& s, const PeerHistory& peer) {
  CHECK(peer.report.has_value());
  const std::string sides =
      describe_report(*peer.report) + ", and this member has " + describe_report(s.own);
  if (!s.evidence.fork) {
    return {"foreign_peer",
            false,
            peer.url + " has " + sides,
            {"If that member's volume is missing or its --data-dir is wrong, correct it and "
             "restart that member",
             "If another cluster now has that address, leave that server alone, and correct DNS or "
             "run `gatehousectl member update` on this cluster",
             "To discard that member's data, run `gatehousectl snapshot save FILE` on it if "
             "clients have written to it, and replace it as in docs/recovery.md#replace-a-member"}};
  }
  return {"forced_peer",
          false,
          peer.url + " was started with --force-new-cluster and serves a second cluster. It has " +
              sides,
          {"Run `gatehousectl snapshot save FILE` on that member if clients have written to it. "
           "Then stop it, remove the flag, and replace it"}};
}

}  // namespace

std::vector<Condition> conditions_of(Row row, const Situation& s) {
  std::vector<Condition> conditions;
  if (std::optional<Condition> stop = stopping_condition(row, s)) {
    conditions.push_back(*std::move(stop));
  } else if (s.evidence.conflict) {
    conditions.push_back(other_side(s, *s.evidence.conflict));
  }
  if (s.progress.files_deleted) {
    conditions.push_back({"files_deleted", false, s.progress.files_deleted_error().message()});
  }
  if (s.options.force_new_cluster && s.progress.published && s.own.voters.size() > 1) {
    conditions.push_back(
        {"leftover_force",
         false,
         "this member was started with --force-new-cluster (ETCD_FORCE_NEW_CLUSTER). Now that the "
         "cluster has grown, it will refuse to restart with that flag",
         {"Remove the flag, and restart this member"}});
  }
  return conditions;
}

std::string_view headline_of(std::string_view cause) {
  constexpr std::string_view kWaiting =
      "this member's data is from another history than its peer's; waiting";
  constexpr std::string_view kRefusing =
      "refusing a peer whose data is from another history; see its log";
  constexpr std::pair<std::string_view, std::string_view> kHeadlines[] = {
      {"lost_writes",
       "the cluster has lost writes that this member has; it no longer follows the leader"},
      {etcd::kSecondFounding, kWaiting},
      {"superseded_copy",
       "a cluster has continued from another copy of this member's data; this member stops "
       "serving and keeps its data"},
      {"abandoned", "this member's data is from another history than a forced peer's; waiting"},
      {"other_history", kWaiting},
      {"forced_peer", kRefusing},
      {"foreign_peer", kRefusing},
      {"leftover_force", "--force-new-cluster is still set although the cluster has grown"},
  };
  for (const auto& [name, headline] : kHeadlines) {
    if (name == cause) return headline;
  }
  return {};
}

}  // namespace gatehouse::history
