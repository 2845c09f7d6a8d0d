#include "ctl/doctor/consistency.h"

#include <algorithm>
#include <cstdlib>
#include <map>
#include <optional>
#include <set>

#include "common/base/hex.h"
#include "ctl/client/rpc.h"
#include "ctl/doctor/in_parallel.h"

namespace gatehouse::ctl {
namespace {

// An alarm need not name the member that is wrong.
constexpr const char* kReplaceWrongMembers =
    "save a snapshot of each member, compare their keys, and replace those that are wrong: member "
    "remove, member add";

// The hash of such a store includes the rows that a compaction has yet to remove.
bool has_no_keys(Client& client, int64_t revision) {
  etcdserverpb::RangeRequest request;
  request.set_key(std::string(1, 0));
  request.set_range_end(request.key());
  request.set_revision(revision);
  request.set_count_only(true);
  request.set_serializable(true);
  etcdserverpb::RangeResponse response;
  return client.call(rpc::kRange, request, &response).ok() && response.count() == 0;
}

// A linearizable read reaches every revision that any member reported before it.
bool stays_below(Client& client, int64_t revision) {
  etcdserverpb::RangeRequest request;
  request.set_key("health");
  request.set_count_only(true);
  etcdserverpb::RangeResponse response;
  return client.call(rpc::kRange, request, &response).ok() &&
         response.header().revision() < revision;
}

// Hashes at the lowest revision cannot show that a member has skipped the latest write.
std::optional<Finding> find_skipped_write(const std::vector<HashSource>& members,
                                          const std::string& about) {
  const auto [lowest, highest] = std::ranges::minmax_element(members, {}, &HashSource::revision);
  if (lowest->revision == highest->revision || !stays_below(*lowest->client, highest->revision)) {
    return std::nullopt;
  }
  return Finding{Verdict::kProblem, about,
                 "differs: " + highest->name + " is at revision " +
                     std::to_string(highest->revision) + ", but " + lowest->name +
                     " is up to date at " + std::to_string(lowest->revision),
                 kReplaceWrongMembers};
}

void report_alarms(const etcdserverpb::AlarmResponse& alarms, std::vector<Finding>& findings) {
  if (alarms.alarms().empty()) findings.push_back({Verdict::kOk, "alarms", "none"});
  for (const etcdserverpb::AlarmMember& alarm : alarms.alarms()) {
    findings.push_back(
        {Verdict::kProblem, "alarms",
         to_hex(alarm.memberid()) + ": " + etcdserverpb::AlarmType_Name(alarm.alarm()),
         alarm.alarm() == etcdserverpb::NOSPACE
             ? "compact, defrag, then alarm disarm, as in docs/recovery.md#full-quota"
             : std::string(kReplaceWrongMembers) + "; then alarm disarm"});
  }
}

}  // namespace

Finding compare_hashes(const std::vector<HashSource>& members, const std::string& about,
                       const std::string& scope) {
  etcdserverpb::HashKVRequest request;
  request.set_revision(members.front().revision);
  for (const HashSource& member : members) {
    request.set_revision(std::min(request.revision(), member.revision));
  }
  const auto answers =
      in_parallel(members, [&](const HashSource& member) -> Result<etcdserverpb::HashKVResponse> {
        etcdserverpb::HashKVResponse response;
        GATEHOUSE_RETURN_IF_ERROR(member.client->call(rpc::kHashKV, request, &response));
        return response;
      });
  std::map<uint32_t, std::string> names_by_hash;
  std::set<int64_t> compactions;
  for (size_t i = 0; i < members.size(); ++i) {
    if (const Status status = answers[i].status(); !status.ok()) {
      const bool compacted = status.code() == StatusCode::kOutOfRange;
      if (auto skipped = compacted ? find_skipped_write(members, about) : std::nullopt)
        return *skipped;
      return {Verdict::kNote, about, members[i].name + " gives no hash: " + status.message(),
              compacted ? "try again after the next write"
                        : "hashes need the root role, and a longer --command-timeout if the "
                          "database is large"};
    }
    std::string& names = names_by_hash[answers[i]->hash()];
    names += (names.empty() ? "" : ", ") + members[i].name;
    compactions.insert(answers[i]->compact_revision());
  }
  const std::string at = " at revision " + std::to_string(request.revision());
  if (compactions.size() > 1) {
    return {Verdict::kNote, about, "a compaction is under way" + at, "look again when it is over"};
  }
  if (names_by_hash.size() == 1) {
    return find_skipped_write(members, about)
        .value_or(Finding{Verdict::kOk, about, "the same on " + scope + at});
  }
  if (*compactions.begin() > 0 && std::ranges::all_of(members, [&](const HashSource& member) {
        return has_no_keys(*member.client, request.revision());
      })) {
    return {Verdict::kNote, about, "differs" + at + ", but no member has any key",
            "look again when the compaction is over"};
  }
  std::string groups;
  for (const auto& [hash, names] : names_by_hash) groups += (groups.empty() ? "" : " | ") + names;
  return {Verdict::kProblem, about, "differs" + at + ": " + groups, kReplaceWrongMembers};
}

void check_alarms(Client& client, std::vector<Finding>& findings) {
  etcdserverpb::AlarmResponse alarms;
  if (const Status asked = client.call(rpc::kAlarm, {}, &alarms); !asked.ok()) {
    return findings.push_back({Verdict::kProblem, "alarms", asked.message(),
                               "check that the cluster accepts requests: endpoint health"});
  }
  report_alarms(alarms, findings);
}

void check_alarms(const etcdserverpb::StatusResponse& status, std::vector<Finding>& findings) {
  constexpr std::string_view kMemberField = "memberID:";
  etcdserverpb::AlarmResponse alarms;
  for (const std::string& line : status.errors()) {  // such as "memberID:1 alarm:NOSPACE "
    if (!line.contains("alarm:")) continue;
    etcdserverpb::AlarmMember& alarm = *alarms.add_alarms();
    alarm.set_alarm(line.contains("NOSPACE") ? etcdserverpb::NOSPACE : etcdserverpb::CORRUPT);
    if (!line.starts_with(kMemberField)) continue;
    alarm.set_memberid(std::strtoull(&line[kMemberField.size()], nullptr, 10));
  }
  report_alarms(alarms, findings);
}

}  // namespace gatehouse::ctl
