#include "proxy/upstream/address_survey.h"

#include <utility>

namespace gatehouse::upstream {
namespace {

bool is_ipv6(const std::string& ip) { return ip.find(':') != std::string::npos; }

}  // namespace

AddressSurvey::AddressSurvey(ReportedHistory own) : unreachable_(std::move(own)) {
  unreachable_.on_disconnected();
}

bool AddressSurvey::add(const std::string& ip, const std::vector<std::string>& listed,
                        ReportedHistory report) {
  answers_[ip] = std::move(report);
  // The first connection went to the preferred address, out of turn.
  if (listed.size() > 1 && ++connections_ <= listed.size()) return false;
  others_.clear();
  for (const std::string& each : listed) {
    // The other family names the same hosts again, as ::1 does for localhost.
    if (each == ip || is_ipv6(each) != is_ipv6(ip)) continue;
    others_.push_back(answers_.contains(each) ? answers_.at(each) : unreachable_);
  }
  connections_ = 0;
  answers_.clear();
  return true;
}

}  // namespace gatehouse::upstream
