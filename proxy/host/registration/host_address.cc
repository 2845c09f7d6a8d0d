#include "proxy/host/registration/host_address.h"

#include <utility>

#include "common/loop/resolver.h"
#include "common/net/address.h"
#include "common/net/local_addresses.h"

namespace gatehouse::agent {

HostAddress::HostAddress(loop::EventLoop& loop, rpc::CallTarget& members,
                         std::function<std::vector<std::string>()> endpoints,
                         std::function<void(const std::string& address)> found)
    : loop_(loop),
      endpoints_(std::move(endpoints)),
      found_(std::move(found)),
      caller_(loop, members, /*timeout_ms=*/5000),
      timer_(loop, [this] { look(); }) {
  timer_.arm(0);
}

void HostAddress::look() {
  look_ = {.left = endpoints_()};
  try_next();
}

void HostAddress::try_next() {
  while (!look_.left.empty()) {
    const Result<net::Address> member = net::parse_address(look_.left.front());
    look_.left.erase(look_.left.begin());
    if (!member.ok()) continue;
    if (member->kind == net::Address::Kind::kUnix) return on_route(std::string("127.0.0.1"));
    attempt_ = loop::resolve(loop_, member->host, member->port,
                             [this](const Result<std::vector<loop::SocketAddress>>& peers) {
                               if (!peers.ok()) return on_route(peers.status());
                               on_route(net::address_towards(peers->front()));
                             });
    return;
  }
  if (look_.loopback.empty()) return timer_.arm(kRetryMs);
  if (!look_.listed) return list_members();
  // A failure of DNS must not move the services to loopback.
  finish(look_.failed && !address_.empty() ? address_ : look_.loopback);
}

void HostAddress::on_route(const Result<std::string>& own) {
  if (own.ok() && !is_loopback(*own)) return finish(*own);
  if (!own.ok()) {
    look_.failed = true;
  } else if (look_.loopback.empty()) {
    look_.loopback = *own;
  }
  try_next();
}

void HostAddress::list_members() {
  look_.listed = true;
  const auto done = [this](const Status& status, const etcdserverpb::MemberListResponse& list) {
    if (status.code() == StatusCode::kUnavailable ||
        status.code() == StatusCode::kDeadlineExceeded) {
      return timer_.arm(kRetryMs);
    }
    look_.failed = look_.failed || !status.ok();
    for (const etcdserverpb::Member& member : list.members()) {
      look_.left.insert(look_.left.begin(), member.peerurls().begin(), member.peerurls().end());
      look_.left.insert(look_.left.end(), member.clienturls().begin(), member.clienturls().end());
    }
    try_next();
  };
  caller_.call(client::kMemberList, etcdserverpb::MemberListRequest(), done);
}

void HostAddress::finish(const std::string& address) {
  address_ = address;
  timer_.arm(kLookAgainMs);
  found_(address_);
}

}  // namespace gatehouse::agent
