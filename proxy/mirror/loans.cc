#include "proxy/mirror/loans.h"

#include "etcd/access/credentials.h"

namespace gatehouse::mirror {

rpc::Metadata credentials_in(const rpc::Metadata& metadata) {
  rpc::Metadata credentials;
  for (const auto& entry : metadata) {
    if (etcd::is_credential(entry.first)) credentials.push_back(entry);
  }
  return credentials;
}

void Loans::lend(const rpc::Metadata& metadata, const etcd::KeyRange& range, uint64_t now_ms) {
  if (range.key.size() > kMaxKeyBytes || range.end.size() > kMaxKeyBytes) return;
  Caller caller{.credentials = credentials_in(metadata), .key = std::string(range.key)};
  if (caller.credentials.empty()) return;
  caller.refused = std::make_shared<std::atomic<bool>>(false);
  std::pair<std::string, std::string> name(range.key, range.end);
  const MutexLock lock(mutex_);
  if (by_range_.size() >= kMaxLoans && !by_range_.contains(name)) return;
  by_range_.insert_or_assign(std::move(name), Loan{std::move(caller), now_ms + kTermMs});
}

template <typename Matches>
std::optional<Caller> Loans::latest(uint64_t now_ms, Matches matches) const {
  const MutexLock lock(mutex_);
  const Loan* found = nullptr;
  for (const auto& [range, loan] : by_range_) {
    if (found != nullptr && loan.until_ms <= found->until_ms) continue;
    if (loan.valid(now_ms) && matches(etcd::KeyRange{range.first, range.second})) found = &loan;
  }
  return found != nullptr ? std::optional(found->caller) : std::nullopt;
}

std::optional<Caller> Loans::covering(const etcd::KeyRange& range, uint64_t now_ms) const {
  return latest(now_ms, [&](const etcd::KeyRange& lent) { return lent.covers(range); });
}

std::optional<Caller> Loans::within(const etcd::KeyRange& range, uint64_t now_ms) const {
  return latest(now_ms, [&](const etcd::KeyRange& lent) { return range.covers(lent); });
}

void Loans::expire(uint64_t now_ms) {
  const MutexLock lock(mutex_);
  std::erase_if(by_range_, [&](const auto& entry) { return !entry.second.valid(now_ms); });
}

}  // namespace gatehouse::mirror
