// Findings: what a check has looked at, what it found, and the way out where something is wrong.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "ctl/cli/output.h"

namespace gatehouse::ctl {

enum class Verdict : uint8_t {
  kOk,
  kNote,     // worth knowing; nothing has to be done
  kProblem,  // has to be dealt with first
};

struct Finding {
  Verdict verdict = Verdict::kOk;
  std::string about;  // "database", "versions"
  std::string text;
  std::string advice = {};  // what to do
};

// A line each, "ok       database   …", and "->" with the advice below it; json: an array. A
// problem makes for exit code 1.
Exit emit_findings(Output& output, const std::vector<Finding>& findings);

}  // namespace gatehouse::ctl
