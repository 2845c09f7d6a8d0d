// What the page shows of each member: the body of /ui/members.
//
//   {"members":[{"status":{…a StatusResponse, as /v3/maintenance/status has it…},
//                "history":{"id":"1f0c…","description":"1f0c…, founded 3 days ago"}},
//               {"who":"8e9e05c52164694d","error":"connection refused"}]}
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "common/web/answer.h"
#include "etcd/history.h"

namespace gatehouse::ui {

inline constexpr std::string_view kMembersPath = "/ui/members";

class MemberStatuses {
 public:
  // `status` is the JSON object.
  void add(std::string_view status, const std::optional<etcd::History>& history = {});
  // `who`: an ID in hexadecimal, or an address.
  void add_failure(std::string_view who, std::string_view why);

  // Adds the JSON object as the field "autopilot", unless it is empty.
  void set_autopilot(std::string_view json) { autopilot_ = json; }

  web::Answer answer() const;

 private:
  std::string& next();

  std::string items_;
  std::string autopilot_;
};

}  // namespace gatehouse::ui
