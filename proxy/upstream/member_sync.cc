#include "proxy/upstream/member_sync.h"

#include <algorithm>
#include <utility>

#include "common/net/local_addresses.h"
#include "etcd/client/methods.h"
#include "proto/rpc.pb.h"

namespace gatehouse::upstream {

MemberSync::MemberSync(Upstream& upstream, uint64_t interval_ms,
                       std::vector<net::Address> own_addresses)
    : upstream_(upstream),
      interval_ms_(interval_ms),
      own_addresses_(std::move(own_addresses)),
      timer_(upstream.executor(), [this] { ask(); }) {
  timer_.arm(interval_ms_);
}

void MemberSync::ask() {
  rpc::CallOptions options;
  options.deadline_ms = upstream_.executor().now_ms() + upstream_.options().longest_probe_ms();
  Target target(upstream_, {.repeat = Repeat::kUntilAnswered, .own = true});
  call_ = rpc::call_unary(target, client::kMemberList.path, options, /*request=*/"",
                          [this, asked = upstream_.endpoints()](const rpc::CallResult& result,
                                                                std::string_view response) {
                            timer_.arm(interval_ms_);
                            // After a reload, the answer may be from a cluster that the operator has left.
                            if (asked == upstream_.endpoints()) on_answer(result, response);
                          });
}

void MemberSync::on_answer(const rpc::CallResult& result, std::string_view response) {
  if (!result.status.ok()) {
    LOG_WARN_LIMITED(upstream_.logger(), "cannot refresh the endpoints from the member list",
                     {"error", result.status});
    return;
  }
  std::vector<std::string> urls = client_urls_of(response);
  // A member's loopback URL means the proxy itself on this host.
  std::erase_if(urls, [this](const std::string& url) {
    const Result<net::Address> target = net::parse_address(url);
    return target.ok() && std::ranges::any_of(own_addresses_, [&](const net::Address& own) {
             return net::leads_to(*target, own);
           });
  });
  // A member's own settings must not turn off the TLS that the operator has configured.
  const auto is_clear = [this](const std::string& url) {
    return !upstream_.options().connection_for(url).tls;
  };
  if (std::ranges::none_of(upstream_.endpoints(), is_clear)) std::erase_if(urls, is_clear);
  // Nothing to go by, say because no member has published its URLs yet: what we have is better.
  if (urls.empty() || urls == upstream_.endpoints()) return;
  LOG_INFO(upstream_.logger(), "endpoints refreshed from the member list", {"endpoints", urls});
  upstream_.set_endpoints(urls);
}

std::vector<std::string> client_urls_of(std::string_view member_list_response) {
  std::vector<std::string> urls;
  etcdserverpb::MemberListResponse list;
  if (!list.ParseFromArray(member_list_response.data(),
                           static_cast<int>(member_list_response.size()))) {
    return urls;
  }
  for (const etcdserverpb::Member& member : list.members()) {
    if (member.islearner()) continue;
    urls.insert(urls.end(), member.clienturls().begin(), member.clienturls().end());
  }
  std::sort(urls.begin(), urls.end());
  urls.erase(std::unique(urls.begin(), urls.end()), urls.end());
  return urls;
}

}  // namespace gatehouse::upstream
