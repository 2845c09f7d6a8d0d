// A proxy advertises itself in MemberList, so its page takes the members' own URLs from
// /ui/members.
#pragma once

#include <string>
#include <string_view>

namespace gatehouse::ui {

// Adds "id", "name" and "url" from an encoded MemberListResponse to each entry in a body of
// /ui/members (members.h). Entries and bodies that it does not recognize are left unchanged.
std::string add_member_urls(const std::string& body, std::string_view member_list);

}  // namespace gatehouse::ui
