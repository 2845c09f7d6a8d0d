#include "proxy/host/registration/withdrawal.h"

#include <utility>

#include "etcd/client/requests.h"
#include "etcd/errors.h"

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

Withdrawal::Withdrawal(env::Executor& executor, rpc::CallTarget& members, const Records& records,
                       const Options& options, UniqueFunction<void(const Status&)> done)
    : executor_(executor),
      lease_(records.lease),
      options_(options),
      done_(std::move(done)),
      caller_(executor, members, 2 * kCallTimeoutMs),  // the timer comes first
      timer_(executor,
             [this] { finish(caller_.busy() ? unavailable("no answer in time") : error_); }) {
  const bool has_work = lease_ != 0 || !records.leftovers.empty();
  timer_.arm(has_work ? kCallTimeoutMs : 0);
  if (!has_work) return;
  if (lease_ == 0 || options.linger_s == 0 || records.wanted.empty()) {
    writes_ = last_writes(records, /*linger_lease=*/0);
    send_next();
    return;
  }
  caller_.call(client::kLeaseGrant, client::grant_request(options.linger_s),
               [this, &records](const Status& status, const auto& granted) {
                 note(status);
                 writes_ = last_writes(records, granted.id());
                 send_next();
               });
}

// Only calls that succeed extend the time.
void Withdrawal::note(const Status& status) {
  if (error_.ok()) error_ = status;
  if (error_.ok()) timer_.arm(kCallTimeoutMs);
}

void Withdrawal::send_next() {
  if (!writes_.empty()) {
    return caller_.call(client::kTxn, writes_.front(), [this](const Status& status, const auto&) {
      const bool split = etcd::errors::kTooManyOps.matches(status) && split_first(writes_);
      if (!split) writes_.erase(writes_.begin());
      note(split ? Status() : status);
      send_next();
    });
  }
  if (error_.ok() && executor_.now_ms() >= options_.revoke_before_ms) {
    error_ = unavailable("the lease was not renewed in time");
  }
  if (!error_.ok() || lease_ == 0) return timer_.arm(0);
  caller_.call(client::kLeaseRevoke, client::revoke_request(lease_),
               [this](const Status& status, const auto&) { finish(status); });
}

void Withdrawal::finish(const Status& status) {
  timer_.cancel();
  caller_.cancel();
  done_(status);
}

}  // namespace gatehouse::agent
