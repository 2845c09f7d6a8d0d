#include "ctl/commands/single_members.h"

#include <algorithm>
#include <future>
#include <map>
#include <utility>

#include "common/base/hex.h"
#include "ctl/cli/go_text.h"
#include "ctl/cli/invocation.h"
#include "ctl/client/http_get.h"
#include "ctl/client/rpc.h"

namespace gatehouse::ctl {
namespace {

// The ID of the member that answers at `url`, or 0. This call needs neither a quorum nor a role.
uint64_t answering_member(ClientOptions options, const std::string& url) {
  options.endpoints = {url};
  options.command_timeout = std::min(options.command_timeout, options.dial_timeout);
  const Result<std::unique_ptr<Client>> client = Client::connect(std::move(options));
  etcdserverpb::MemberListResponse response;
  if (!client.ok() || !(*client)->call(rpc::kMemberList, {}, &response).ok()) return 0;
  return response.header().member_id();
}

Exit cannot_reach_each_member(const std::string& why) {
  return {kExitError, "cannot reach each member, because " + why +
                          "; pass a member's own address in --endpoints, and check that each has "
                          "its own --advertise-client-urls"};
}

constexpr char kIsProxy[] =
    " is a proxy, which passes each request to any one member; pass the members' own addresses in "
    "--endpoints";

bool is_proxy_endpoint(Invocation& in, const std::string& endpoint) {
  const Result<httpio::Response> page =
      http_get(endpoint, in.client().options().tls, "/proxy/metrics");
  return page.ok() && page->status == 200;
}

}  // namespace

Exit check_client_urls(Invocation& in, const etcdserverpb::MemberListResponse& members) {
  std::map<std::string, uint64_t> owners;
  for (const etcdserverpb::Member& member : members.members()) {
    if (member.clienturls().empty()) {
      warn_user("member " + to_hex(member.id()) + " has not started, and is left out");
    }
    for (const std::string& url : member.clienturls()) {
      if (owners.emplace(url, member.id()).first->second == member.id()) continue;
      return cannot_reach_each_member("the member list gives " + url +
                                      " for several of them, as a proxy does");
    }
  }
  if (members.members_size() == 1) return {};
  std::map<std::string, std::future<uint64_t>> answers;
  for (const auto& [url, owner] : owners) {
    answers[url] = std::async(std::launch::async, answering_member, in.client().options(), url);
  }
  for (const auto& [url, owner] : owners) {
    const uint64_t answered = answers[url].get();
    if (answered == 0 || answered == owner) continue;
    return cannot_reach_each_member("member " + to_hex(answered) + " answers at " + url +
                                    ", which member " + to_hex(owner) + " advertises");
  }
  return {};
}

void warn_if_proxy(Invocation& in, const std::string& endpoint) {
  if (is_proxy_endpoint(in, endpoint)) warn_user(endpoint + kIsProxy);
}

Exit check_distinct_member(Invocation& in, const std::string& endpoint) {
  if (in.flags.boolean("cluster") || !is_proxy_endpoint(in, endpoint)) return {};
  if (in.client().options().endpoints.size() > 1) return {kExitError, endpoint + kIsProxy};
  warn_user(endpoint + kIsProxy);
  return {};
}

}  // namespace gatehouse::ctl
