#include "ctl/doctor/trust.h"

#include <cmath>
#include <map>
#include <set>

namespace gatehouse::ctl {
namespace {

int64_t trust_metric(const SurveyedMember& member, const std::string& name, std::string_view use,
                     std::string_view kind) {
  for (const auto& sample : member.metrics.samples("gatehouse_tls_trust_" + name)) {
    if (sample.label("use") == use && sample.label("kind") == kind)
      return std::llround(sample.value);
  }
  return 0;
}

// Returns "1 on m3; 2 on m1, m2", or an empty string if the members agree.
std::string trust_difference(const Survey& survey, std::string_view use, std::string_view kind,
                             std::set<uint64_t>& compared) {
  std::map<std::pair<int64_t, int64_t>, std::string> groups;
  for (const SurveyedMember& member : survey.members) {
    if (trust_metric(member, "entries", use, "ca") == 0) continue;
    compared.insert(member.id);
    std::string& names = groups[{trust_metric(member, "entries", use, kind),
                                 trust_metric(member, "checksum", use, kind)}];
    names.append(names.empty() ? "" : ", ").append(member.name);
  }
  std::string text;
  if (groups.size() < 2) return text;
  for (const auto& [summary, names] : groups) {
    text.append(text.empty() ? "" : "; ").append(std::to_string(summary.first) + " on " + names);
  }
  return text;
}

}  // namespace

std::vector<Finding> diagnose_trust(const Survey& survey) {
  std::vector<Finding> findings;
  std::set<uint64_t> compared;
  for (const char* use : {"client", "peer"}) {
    for (const auto& [kind, what] : {std::pair("ca", "CAs"), std::pair("crl", "revocations")}) {
      const std::string difference = trust_difference(survey, use, kind, compared);
      if (difference.empty()) continue;
      // They also differ while a rotation or a revocation is being rolled out.
      findings.push_back(
          {Verdict::kNote, "trust",
           std::string("the members have different ") + use + ' ' + what + ": " + difference,
           "install the current bundle, or the same CA and CRL files, on every host. A member "
           "reloads them within five seconds, but needs a restart for a new CRL flag"});
    }
  }
  if (findings.empty() && compared.size() > 1) {
    std::string text = "the same CAs and revocations on the " + std::to_string(compared.size()) +
                       " members that report them";
    for (const SurveyedMember& member : survey.members) {
      if (!compared.contains(member.id)) text.append("; not checked: ").append(member.name);
    }
    findings.push_back({Verdict::kOk, "trust", text});
  }
  return findings;
}

}  // namespace gatehouse::ctl
