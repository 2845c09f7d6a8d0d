// The last calls of a process that stops.
#include <utility>

#include "etcd/client/requests.h"
#include "etcd/errors.h"
#include "proxy/host/registration/local_services.h"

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

void LocalServices::withdraw(UniqueFunction<void()> done) {
  for (auto& [key, instance] : instances_) reconcile(instance, {.state = Facts::State::kStopping});
  retired_ = true;
  lost_hosts_.reset();
  auto pending = std::make_shared<std::pair<size_t, UniqueFunction<void()>>>(2 + markers_.size(),
                                                                             std::move(done));
  const auto finish = [pending] {
    if (--pending->first == 0) pending->second();
  };
  for (auto& [keep_s, lease] : markers_) lease.withdraw(finish);
  records_.withdraw(finish);
  statuses_.withdraw(finish);
}

void LeasedRecords::withdraw(UniqueFunction<void()> done) {
  if (withdrawn_) return;
  withdrawn_ = std::move(done);
  retired_ = true;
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
  caller_.call(client::kTxn, writes.front(), [=, this](const Status& status, const auto&) {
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
