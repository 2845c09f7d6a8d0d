#include "member/transport/connection_pool.h"

#include <utility>

namespace gatehouse::transport {

ConnectionPool::~ConnectionPool() {
  for (auto& [url, exchanges] : idle_) {
    for (std::unique_ptr<httpio::Exchange>& exchange : exchanges) discard(std::move(exchange));
  }
}

bool ConnectionPool::has_idle(const std::string& url) {
  const auto found = idle_.find(url);
  if (found == idle_.end()) return false;
  std::vector<std::unique_ptr<httpio::Exchange>>& exchanges = found->second;
  while (!exchanges.empty() && !exchanges.back()->reusable()) {
    discard(std::move(exchanges.back()));
    exchanges.pop_back();
  }
  return !exchanges.empty();
}

std::unique_ptr<httpio::Exchange> ConnectionPool::take(const std::string& url, uint64_t timeout_ms,
                                                       httpio::Exchange::User& user) {
  const httpio::Exchange::Limits limits{
      .dial_ms = timeout_ms, .quiet_ms = timeout_ms, .idle_ms = kMaxIdleMs};
  std::unique_ptr<httpio::Exchange> exchange;
  if (has_idle(url)) {
    std::vector<std::unique_ptr<httpio::Exchange>>& exchanges = idle_.at(url);
    exchange = std::move(exchanges.back());
    exchanges.pop_back();
    exchange->reassign(limits, user);
  } else {
    exchange = std::make_unique<httpio::Exchange>(executor_, dialer_, limits, user);
  }
  taken_[url].insert(exchange.get());
  return exchange;
}

void ConnectionPool::put_back(const std::string& url, std::unique_ptr<httpio::Exchange> exchange) {
  if (exchange == nullptr) return;
  std::set<const httpio::Exchange*>& taken = taken_[url];
  const bool retired = taken.erase(exchange.get()) == 0;
  if (taken.empty()) taken_.erase(url);
  if (retired || !exchange->reusable()) return discard(std::move(exchange));
  idle_[url].push_back(std::move(exchange));
  if (!sweep_.armed()) sweep_.arm(kMaxIdleMs);
}

void ConnectionPool::retire(const std::string& url) {
  taken_.erase(url);
  for (std::unique_ptr<httpio::Exchange>& exchange : idle_[url]) discard(std::move(exchange));
  idle_.erase(url);
}

// An exchange listens to its connection, which lives until the end of the turn.
void ConnectionPool::discard(std::unique_ptr<httpio::Exchange> exchange) {
  exchange->stop();
  executor_.destroy_later(std::move(exchange));
}

void ConnectionPool::discard_closed() {
  for (auto& [url, exchanges] : idle_) {
    for (std::unique_ptr<httpio::Exchange>& exchange : exchanges) {
      if (!exchange->reusable()) discard(std::move(exchange));
    }
    std::erase(exchanges, nullptr);
  }
  std::erase_if(idle_, [](const auto& pair) { return pair.second.empty(); });
  if (!idle_.empty()) sweep_.arm(kMaxIdleMs);
}

}  // namespace gatehouse::transport
