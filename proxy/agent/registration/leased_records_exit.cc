// The ways in which a process gives up its lease: the handover to a successor, and the withdrawal.
#include <algorithm>
#include <iomanip>
#include <sstream>
#include <utility>

#include "etcd/client/requests.h"
#include "etcd/errors.h"
#include "proxy/agent/registration/leased_records.h"

namespace gatehouse::agent {
namespace {

// Halves the first of last_writes(), if it is a batch. Its nested operations count toward the limit.
bool split_first(std::vector<etcdserverpb::TxnRequest>& writes) {
  const int count = writes.front().success_size();
  if (count < 2 || writes.front().compare_size() > 0) return false;
  writes.insert(writes.begin(), writes.front());
  writes[0].mutable_success()->DeleteSubrange(count / 2, count - count / 2);
  writes[1].mutable_success()->DeleteSubrange(0, count / 2);
  return true;
}

}  // namespace

void LeasedRecords::abandon() {
  if (withdrawn_) return;
  caller_.cancel();
  timer_.cancel();
  records_.wanted.clear();
  records_.leftovers.clear();
  for (auto& [key, known] : records_.known) known.adopted = true;  // by the successor
  adopted_until_ms_ = UINT64_MAX;
  records_.lease = 0;
  renewed_late_ = false;
}

// The lease and its TTL, then each key and value, quoted. Other releases read this.
std::string LeasedRecords::save() const {
  constexpr std::streamoff kMaxSavedBytes = 1 << 20;  // the handover message is bounded
  if (records_.lease == 0) return "";
  std::ostringstream saved;
  saved << records_.lease << ' ' << options_.ttl_s;
  for (const auto& [key, known] : records_.known) {
    // No record is empty, so the successor rewrites one whose value is left out.
    const bool omit = known.overwritten || saved.tellp() > kMaxSavedBytes;
    saved << ' ' << std::quoted(key) << ' ' << std::quoted(omit ? "" : known.value.value_or(""));
  }
  return saved.str();
}

void LeasedRecords::adopt(const std::string& saved, int64_t limit_s) {
  std::istringstream words(saved);
  int64_t lease = 0;
  int64_t ttl_s = 0;
  if (!(words >> lease >> ttl_s) || ttl_s != options_.ttl_s) return;
  records_.lease = lease;
  for (std::string key, value; words >> std::quoted(key) >> std::quoted(value);) {
    records_.known[key] = {.value = value.empty() ? std::nullopt : std::optional(value),
                           .adopted = true};
  }
  adopted_until_ms_ = executor_.now_ms() + static_cast<uint64_t>(std::min(ttl_s, limit_s)) * 1000;
  count();
  step();
}

void LeasedRecords::withdraw(UniqueFunction<void()> done) {
  if (withdrawn_) return;
  withdrawn_ = std::move(done);
  caller_.cancel();
  if (!options_.optional) records_.leftovers.clear();  // they expire soon, unlike markers
  if (records_.lease == 0 && records_.leftovers.empty()) return timer_.arm(0);
  timer_.arm(kWithdrawMs);
  if (records_.lease == 0 || options_.linger_s == 0 || records_.wanted.empty())
    return send_last(last_writes(records_, 0));
  caller_.call(client::kLeaseGrant, client::grant_request(options_.linger_s),
               [this](const Status& status, const auto& granted) {
                 send_last(last_writes(records_, granted.id()), status);
               });
}

void LeasedRecords::send_last(std::vector<etcdserverpb::TxnRequest> writes, const Status& error) {
  if (error.ok()) timer_.arm(kWithdrawMs);
  if (writes.empty()) {
    if (!error.ok() || records_.lease == 0) return finish_withdrawal(error);
    if (may_have_expired())
      return finish_withdrawal(unavailable("the lease was not renewed in time"));
    return caller_.call(client::kLeaseRevoke, client::revoke_request(records_.lease),
                        [this](const Status& status, const auto&) { finish_withdrawal(status); });
  }
  const etcdserverpb::TxnRequest& next = writes.front();
  caller_.call(client::kTxn, next, [this, writes, error](const Status& status, const auto&) {
    std::vector<etcdserverpb::TxnRequest> rest = writes;
    if (etcd::errors::kTooManyOps.matches(status) && split_first(rest))
      return send_last(rest, error);
    rest.erase(rest.begin());
    send_last(rest, error.ok() ? status : error);
  });
}

void LeasedRecords::finish_withdrawal(const Status& status) {
  timer_.cancel();
  caller_.cancel();
  const bool logs = records_.lease != 0 && !options_.optional;
  if (!status.ok() && logs) {
    LOG_WARN(logger_, "this host's services stay registered until their lease expires",
             {"ttl-seconds", options_.ttl_s}, {"error", status.message()});
  } else if (logs) {
    LOG_INFO(logger_, "deregistered this host's services",
             {"gone-after-seconds", records_.known.empty() ? 0 : options_.linger_s});
  }
  UniqueFunction<void()> done = std::exchange(*withdrawn_, nullptr);
  if (done) done();
}

}  // namespace gatehouse::agent
