#include <algorithm>
#include <ctime>

#include "ctl/cli/invocation.h"
#include "ctl/cli/progress.h"
#include "ctl/commands/diagnostics.h"
#include "ctl/doctor/consistency.h"
#include "ctl/doctor/diagnosis.h"
#include "ctl/doctor/services.h"
#include "etcd/releases.h"

namespace gatehouse::ctl {
namespace {

// Wrong credentials say nothing about the cluster.
Exit check_credentials(const Survey& survey) {
  if (!survey.members.empty()) return {};
  for (const Survey::Failure& failure : survey.failures) {
    const std::string& text = failure.error.message();
    const bool refused = is_stale_token(text) ||
                         failure.error.code() == StatusCode::kPermissionDenied ||
                         text.find("authentication failed") != std::string::npos;
    if (refused && !failure.leaderless) {
      return {kExitBadConnection, text + " (doctor needs a --user with the root role)"};
    }
  }
  return {};
}

bool is_harmed_by_alarm_list(const SurveyedMember& member) {
  return member.status &&
         etcd::mishandles_read_only_entries(etcd::version_number(member.status->version()));
}

void check_hashes(const Survey& survey, std::vector<Finding>& findings) {
  std::vector<HashSource> voters;  // learners do not serve hashes
  for (const SurveyedMember& member : survey.members) {
    if (!member.client || member.learner) continue;
    voters.push_back({member.name, member.client.get(), member.status->header().revision()});
  }
  if (voters.size() < 2) return;
  findings.push_back(compare_hashes(voters, "hashes", std::to_string(voters.size()) + " members"));
}

}  // namespace

Exit run_doctor(Invocation& in) {
  ClientOptions options;
  CTL_RETURN_IF_FAILED(in.client_options(options));
  if (options.endpoints.empty()) return bad_arguments("--endpoints is empty");
  std::vector<Finding> findings;
  {
    const Waiting waiting("examining the cluster");
    const Survey survey = survey_cluster(options);
    CTL_RETURN_IF_FAILED(check_credentials(survey));
    findings = diagnose(survey, static_cast<double>(std::time(nullptr)));
    if (const SurveyedMember* const leader = leader_of(survey)) {
      Client& client = leader->client ? *leader->client : *survey.entry;
      if (leader->status && std::ranges::any_of(survey.members, is_harmed_by_alarm_list)) {
        check_alarms(*leader->status, findings);
      } else {
        check_alarms(client, findings);
      }
      check_services(client, findings);
    }
    if (!in.flags.boolean("skip-hashes")) check_hashes(survey, findings);
  }
  return emit_findings(in.out, findings);
}

}  // namespace gatehouse::ctl
