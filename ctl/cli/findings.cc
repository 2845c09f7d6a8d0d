#include "ctl/cli/findings.h"

#include <algorithm>

#include "ctl/cli/json.h"

namespace gatehouse::ctl {
namespace {

constexpr size_t kVerdictColumn = 9;
constexpr size_t kAboutColumn = 16;

std::string verdict_text(Verdict verdict) {
  if (verdict == Verdict::kOk) return "ok";
  return verdict == Verdict::kNote ? "note" : "problem";
}

std::string column(std::string text, size_t width) {
  text.resize(std::max(width, text.size() + 1), ' ');
  return text;
}

std::string findings_json(const std::vector<Finding>& findings) {
  JsonWriter json;
  json.begin_array();
  for (const Finding& finding : findings) {
    json.begin_object().field("verdict", verdict_text(finding.verdict));
    json.field("about", finding.about).field("text", finding.text);
    if (!finding.advice.empty()) json.field("advice", finding.advice);
    json.end_object();
  }
  return json.end_array().take();
}

}  // namespace

Exit emit_findings(Output& output, const std::vector<Finding>& findings) {
  CTL_RETURN_IF_FAILED(emit(
      output, etcdserverpb::ResponseHeader(),
      {.simple =
           [&](Output& out) {
             for (const Finding& finding : findings) {
               out.line(column(verdict_text(finding.verdict), kVerdictColumn) +
                        column(finding.about, kAboutColumn) + finding.text);
               if (finding.advice.empty()) continue;
               out.line(std::string(kVerdictColumn + kAboutColumn, ' ') + "-> " + finding.advice);
             }
           },
       .json = [&] { return findings_json(findings); },
       .protobuf = false}));
  const bool good = std::none_of(findings.begin(), findings.end(), [](const Finding& finding) {
    return finding.verdict == Verdict::kProblem;
  });
  return {good ? kExitOk : kExitError};
}

}  // namespace gatehouse::ctl
