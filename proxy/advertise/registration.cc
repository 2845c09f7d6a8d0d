#include "proxy/advertise/registration.h"

#include <algorithm>
#include <utility>

#include "etcd/client/requests.h"
#include "proxy/advertise/record.h"

namespace gatehouse::advertise {

Registration::Registration(env::Executor& executor, rpc::CallTarget& members, Options options,
                           log::Logger logger)
    : executor_(executor),
      options_(std::move(options)),
      logger_(std::move(logger)),
      caller_(executor, members, /*timeout_ms=*/5000),
      timer_(executor, [this] { (this->*next_)(); }) {
  grant();
}

void Registration::grant() {
  lease_ = 0;
  written_ = false;
  caller_.call(client::kLeaseGrant, client::grant_request(options_.ttl_s),
               [this](const Status& status, const auto& granted) {
                 if (!status.ok()) return fail("no lease was granted", status);
                 lease_ = granted.id();
                 put();
               });
}

void Registration::put() {
  etcdserverpb::PutRequest request;
  request.set_key(record_key(options_.prefix, options_.address));
  request.set_value(record_value(options_.address, options_.host_name));
  request.set_lease(lease_);
  caller_.call(
      client::kPut, request, [this, key = request.key()](const Status& status, const auto&) {
        if (!status.ok()) return fail("the record was not written", status);
        written_ = true;
        LOG_INFO(logger_, "registered this proxy", {"key", key}, {"ttl-seconds", options_.ttl_s});
        next_ = &Registration::renew;
        timer_.arm(static_cast<uint64_t>(options_.ttl_s) * 1000 / 3);
      });
}

void Registration::renew() {
  caller_.call(client::kLeaseKeepAlive, client::keep_alive_request(lease_),
               [this](const Status& status, const auto& renewed) {
                 next_ = &Registration::renew;
                 // Only a member can tell that the lease has expired.
                 if (!status.ok()) return timer_.arm(kRetryMs);
                 if (renewed.ttl() > 0 && !written_) return put();
                 if (renewed.ttl() > 0)
                   return timer_.arm(static_cast<uint64_t>(renewed.ttl()) * 1000 / 3);
                 LOG_WARN(logger_,
                          "the lease of this proxy's registration has expired; registering again");
                 next_ = &Registration::grant;
                 timer_.arm(kRetryMs);
               });
}

void Registration::fail(std::string_view what, const Status& why) {
  LOG_WARN_LIMITED(logger_, "failed to register this proxy; will try again", {"reason", what},
                   {"error", why.message()});
  next_ = lease_ == 0 ? &Registration::grant : &Registration::renew;
  timer_.arm(kRetryMs);
}

void Registration::withdraw(UniqueFunction<void()> done) {
  if (std::exchange(withdrawn_, true)) return;
  timer_.cancel();
  caller_.cancel();
  done_ = std::move(done);
  const auto over = [this] {
    UniqueFunction<void()> told = std::exchange(done_, nullptr);
    if (told) told();
  };
  if (lease_ == 0) return executor_.post(over);
  caller_.set_timeout(kWithdrawMs);
  caller_.call(client::kLeaseRevoke, client::revoke_request(lease_),
               [this, over](const Status& status, const auto&) {
                 if (status.ok()) {
                   LOG_INFO(logger_, "withdrew this proxy's registration");
                 } else {
                   LOG_WARN(logger_, "this proxy's registration stays until its lease expires",
                            {"error", status.message()});
                 }
                 over();
               });
}

}  // namespace gatehouse::advertise
