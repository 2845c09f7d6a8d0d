#include "proxy/api/member_list.h"

#include "proto/rpc.pb.h"

namespace gatehouse::proxy::api {

std::string replace_client_urls(std::string_view response, const std::vector<std::string>& urls) {
  etcdserverpb::MemberListResponse list;
  if (!list.ParseFromArray(response.data(), static_cast<int>(response.size()))) {
    return std::string(response);
  }
  for (etcdserverpb::Member& member : *list.mutable_members()) {
    if (member.clienturls().empty()) continue;
    member.clear_clienturls();
    for (const std::string& url : urls) member.add_clienturls(url);
  }
  return list.SerializeAsString();
}

}  // namespace gatehouse::proxy::api
