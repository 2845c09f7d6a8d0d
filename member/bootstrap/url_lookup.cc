#include "member/bootstrap/url_lookup.h"

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "common/loop/resolver.h"
#include "common/net/address.h"

namespace gatehouse::member {
namespace {

using Found = Result<std::vector<loop::SocketAddress>>;

std::optional<net::Address> tcp_address(const std::string& url) {
  const Result<net::Address> address = net::parse_address(url);
  if (!address.ok() || address->kind != net::Address::Kind::kTcp || address->host.empty())
    return std::nullopt;
  return *address;
}

// IPv4 comes first, because etcd compares that address.
std::vector<std::string> with_addresses(const std::string& url, const Found& found,
                                        Status& failure) {
  if (!found.ok()) {
    failure = found.status();
    return {};
  }
  const std::string scheme = url.substr(0, url.find(':')) + "://";
  std::vector<std::string> urls;
  for (const int family : {AF_INET, AF_INET6}) {
    for (const loop::SocketAddress& address : *found) {
      if (address.family() == family) urls.push_back(scheme + address.to_string());
    }
  }
  return urls;
}

std::vector<std::string> resolve_now(const std::string& url, Status& failure) {
  const std::optional<net::Address> address = tcp_address(url);
  if (!address) return {};
  return with_addresses(url, loop::resolve_blocking(address->host, address->port), failure);
}

}  // namespace

Status compare_when_resolved(const CompareUrls& compare,
                             const std::function<void(const std::string& error)>& report,
                             uint64_t patience_ms) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::milliseconds(patience_ms);
  while (true) {
    Status failure;
    std::map<std::string, std::vector<std::string>> resolved;
    Status result = compare([&](const std::string& url) {
      if (!resolved.contains(url)) resolved[url] = resolve_now(url, failure);
      return resolved[url];
    });
    if (result.ok() || failure.ok()) return result;
    if (std::chrono::steady_clock::now() >= deadline) {
      return Status(result.code(), result.message() + "; " + failure.message());
    }
    report(failure.message());
    std::this_thread::sleep_for(std::chrono::seconds(1));
  }
}

Status compare_when_resolved(const CompareUrls& compare, const log::Logger& logger) {
  return compare_when_resolved(compare, [&logger](const std::string& error) {
    LOG_WARN(logger, "failed to resolve a peer URL; retrying", {"error", error});
  });
}

void AliasFinder::find(Urls own, Urls candidates, Done done) {
  cancel();
  own_ = std::move(own);
  candidates_ = std::move(candidates);
  done_ = std::move(done);
  // A first pass shows which lookups the comparison needs.
  aliases([this](const std::string& url) {
    look_up(url);
    return Urls();
  });
  if (lookups_.empty()) timer_.arm(0);
}

void AliasFinder::cancel() {
  timer_.cancel();
  lookups_.clear();
  resolved_.clear();
  failure_ = Status();
}

AliasFinder::Urls AliasFinder::aliases(const membership::Resolve& resolve) const {
  Urls found;
  for (const std::string& candidate : candidates_) {
    const auto same = [&](const std::string& url) {
      return membership::same_url(url, candidate, resolve);
    };
    if (std::ranges::any_of(own_, same)) found.push_back(candidate);
  }
  return found;
}

void AliasFinder::look_up(const std::string& url) {
  const std::optional<net::Address> address = tcp_address(url);
  if (!address || lookups_.contains(url)) return;
  lookups_[url] =
      loop::resolve(loop_, address->host, address->port, [this, url](const Found& found) {
        resolved_[url] = with_addresses(url, found, failure_);
        if (resolved_.size() == lookups_.size()) timer_.arm(0);
      });
}

void AliasFinder::finish() {
  Result<Urls> found = aliases([this](const std::string& url) { return resolved_[url]; });
  if (found->empty() && !failure_.ok()) {
    if (!deadline_ms_) deadline_ms_ = loop_.now_ms() + patience_ms_;
    if (loop_.now_ms() < *deadline_ms_)
      found = failure_.with_context("failed to resolve a peer URL");
  } else {
    deadline_ms_.reset();
  }
  std::exchange(done_, nullptr)(found);
}

}  // namespace gatehouse::member
