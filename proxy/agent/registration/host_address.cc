#include "proxy/agent/registration/host_address.h"

#include <utility>

#include "common/loop/resolver.h"
#include "common/net/address.h"
#include "common/net/local_addresses.h"

namespace gatehouse::agent {

HostAddress::HostAddress(loop::EventLoop& loop, std::function<std::vector<std::string>()> members,
                         std::function<void(const std::string& address)> found)
    : loop_(loop),
      members_(std::move(members)),
      found_(std::move(found)),
      timer_(loop, [this] { look(); }) {
  timer_.arm(0);
}

void HostAddress::look() {
  left_ = members_();
  try_next();
}

void HostAddress::try_next() {
  while (!left_.empty()) {
    const Result<net::Address> member = net::parse_address(left_.front());
    left_.erase(left_.begin());
    if (!member.ok()) continue;
    if (member->kind == net::Address::Kind::kUnix) return finish("127.0.0.1");
    attempt_ = loop::resolve(loop_, member->host, member->port,
                             [this](const Result<std::vector<loop::SocketAddress>>& peers) {
                               if (!peers.ok()) return try_next();
                               const Result<std::string> own = net::address_towards(peers->front());
                               own.ok() ? finish(*own) : try_next();
                             });
    return;
  }
  timer_.arm(kRetryMs);
}

void HostAddress::finish(const std::string& address) {
  timer_.arm(kLookAgainMs);
  found_(address);
}

}  // namespace gatehouse::agent
