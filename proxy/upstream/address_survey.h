// AddressSurvey: asks every address of a name which cluster it leads to.
//
// A proxy's only endpoint may be a name for all members. When another cluster answers there, each
// address counts as an endpoint in the HistoryChoice, so one reused address is outvoted. A survey
// takes one connection per address, each of which begins at another address. Pure.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "proxy/upstream/history_choice.h"

namespace gatehouse::upstream {

class AddressSurvey {
 public:
  // `own` is the endpoint's last report of the cluster in use. It stands for the addresses that do
  // not answer, like the last report of an unreachable endpoint.
  explicit AddressSurvey(ReportedHistory own);

  // The server at `ip`, one of the name's addresses `listed`, belongs to another cluster. Returns
  // true if every address has had its turn; the next call then begins a new survey.
  bool add(const std::string& ip, const std::vector<std::string>& listed, ReportedHistory report);

  // From the last complete survey: a report for each address but the one that was added last.
  const std::vector<ReportedHistory>& others() const { return others_; }

 private:
  ReportedHistory unreachable_;
  size_t connections_ = 0;
  std::map<std::string, ReportedHistory> answers_;
  std::vector<ReportedHistory> others_;
};

}  // namespace gatehouse::upstream
