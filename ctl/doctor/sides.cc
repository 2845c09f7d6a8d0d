#include "ctl/doctor/sides.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>

#include "ctl/doctor/diagnosis.h"

namespace gatehouse::ctl {
namespace {

std::string numbered_remedies(const std::vector<std::string>& remedies) {
  if (remedies.size() == 1) return remedies.front();
  std::string text;
  for (size_t i = 0; i < remedies.size(); ++i) {
    text += (i == 0 ? "(" : ". (") + std::to_string(i + 1) + ") " + remedies[i];
  }
  return text;
}

// "m1 (revision 12, 3 keys, leader)"
std::string describe_holder(const SurveyedMember& member,
                            const etcdserverpb::StatusResponse& status) {
  std::string text = member.name + " (revision " + std::to_string(status.header().revision());
  if (member.keys) text += ", " + std::to_string(*member.keys) + " keys";
  if (status.leader() == 0) return text + ", no leader)";
  return text + (status.leader() == member.id ? ", leader)" : ")");
}

}  // namespace

std::vector<Finding> diagnose_conditions(const Survey& survey) {
  std::vector<Finding> findings;
  // A member learns only at its next question that a peer has been corrected. The peer of a
  // sole member is not listed, and so cannot be checked.
  const bool agreed =
      survey.members.size() > 1 &&
      std::ranges::all_of(survey.members,
                          [&survey](const auto& each) {
                            return each.history_id != 0 &&
                                   each.history_id == survey.members.front().history_id;
                          }) &&
      survey.strangers.empty();
  std::set<std::string> warned;  // all members of a cluster warn about the same peer
  for (const bool stops : {true, false}) {
    for (const auto& [who, condition] : survey.conditions) {
      if (condition.stops_member != stops) continue;
      // The peer's own condition has the remedy.
      if (condition.cause == "foreign_peer" && survey.has_stopped_member()) continue;
      const bool about_peer = !stops && condition.cause.ends_with("_peer");
      if (about_peer && (agreed || !warned.insert(condition.cause).second)) continue;
      findings.push_back({Verdict::kProblem, "data",
                          who + ": " + condition.cause + ": " + condition.description,
                          numbered_remedies(condition.remedies)});
    }
  }
  return findings;
}

std::optional<Finding> diagnose_histories(const Survey& survey) {
  std::map<std::string, std::string> holders;  // by description
  std::map<uint64_t, std::string> ids;         // with one description, since clocks differ
  bool cut_off = false;
  for (const SurveyedMember& member : survey.members) {
    if (!member.status || member.history.empty()) continue;
    const std::string& first = ids.try_emplace(member.history_id, member.history).first->second;
    std::string& names = holders[member.history_id != 0 ? first : member.history];
    names += (names.empty() ? "" : ", ") + describe_holder(member, *member.status);
    cut_off = cut_off || (member.history_id == 0 && member.status->leader() == 0);
  }
  if (holders.empty()) return std::nullopt;
  const bool unknown = ids.erase(0) > 0;
  const bool same = !unknown && ids.size() == 1;
  if (same && !survey.has_stopped_member()) {
    return Finding{Verdict::kOk, "history", holders.begin()->first};
  }
  std::string text;
  for (const auto& [description, names] : holders) {
    text.append(text.empty() ? "" : " | ").append(names).append(": ").append(description);
  }
  if (same) return Finding{Verdict::kOk, "history", text};
  if (ids.size() < 2 && (!cut_off || (holders.size() == 1 && leader_of(survey) == nullptr))) {
    return Finding{Verdict::kNote, "history", text,
                   "it is identified as soon as all members are running"};
  }
  return Finding{Verdict::kProblem, "history",
                 (holders.size() > 1 ? "differs: " : "may differ: ") + text,
                 std::string("decide which data to keep before you replace any member. ") +
                     (survey.conditions.empty()
                          ? "The log of a member without a leader has the command for each choice"
                          : "The commands for each choice are under \"data\" above")};
}

}  // namespace gatehouse::ctl
