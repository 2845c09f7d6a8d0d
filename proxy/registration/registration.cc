#include "proxy/registration/registration.h"

#include <algorithm>
#include <utility>

#include "proto/rpc.pb.h"
#include "proxy/registration/record.h"

namespace gatehouse::registration {

namespace {

constexpr std::string_view kGrantPath = "/etcdserverpb.Lease/LeaseGrant";
constexpr std::string_view kRevokePath = "/etcdserverpb.Lease/LeaseRevoke";
constexpr std::string_view kKeepAlivePath = "/etcdserverpb.Lease/LeaseKeepAlive";
constexpr std::string_view kPutPath = "/etcdserverpb.KV/Put";
constexpr uint64_t kCallTimeoutMs = 5'000;

template <typename Message>
Status parse(const rpc::CallResult& result, std::string_view response, Message& message) {
  if (!result.status.ok()) return result.status;
  if (message.ParseFromArray(response.data(), static_cast<int>(response.size()))) return Status();
  return internal_error("malformed response");
}

}  // namespace

Registration::Registration(upstream::Upstream& upstream, Options options, log::Logger logger)
    : upstream_(upstream),
      options_(std::move(options)),
      logger_(std::move(logger)),
      timer_(upstream.executor(), [this] { (this->*next_)(); }) {
  grant();
}

void Registration::call(std::string_view path, const std::string& request, uint64_t timeout_ms,
                        rpc::UnaryDone done) {
  rpc::CallOptions options;
  options.deadline_ms = upstream_.executor().now_ms() + timeout_ms;
  // Each may be sent twice: a lease too many ends by itself.
  upstream::Target target(upstream_, {.repeat = upstream::Repeat::kUntilAnswered, .own = true});
  call_ = rpc::call_unary(
      target, path, options, request,
      [this, done = std::move(done)](const rpc::CallResult& result,
                                     std::string_view response) mutable {
        upstream_.executor().destroy_later(std::move(call_));
        rpc::UnaryDone told = std::move(done);
        told(result, response);
      });
}

void Registration::grant() {
  lease_ = 0;
  etcdserverpb::LeaseGrantRequest request;
  request.set_ttl(options_.ttl_s);
  call(kGrantPath, request.SerializeAsString(), kCallTimeoutMs,
       [this](const rpc::CallResult& result, std::string_view response) {
         etcdserverpb::LeaseGrantResponse granted;
         const Status status = parse(result, response, granted);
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
  call(kPutPath, request.SerializeAsString(), kCallTimeoutMs,
       [this, key = request.key()](const rpc::CallResult& result, std::string_view) {
         if (!result.status.ok()) return fail("the record was not written", result.status);
         LOG_INFO(logger_, "registered this proxy", {"key", key}, {"ttl-seconds", options_.ttl_s});
         next_ = &Registration::renew;
         timer_.arm(static_cast<uint64_t>(options_.ttl_s) * 1000 / 3);
       });
}

void Registration::renew() {
  etcdserverpb::LeaseKeepAliveRequest request;
  request.set_id(lease_);
  call(kKeepAlivePath, request.SerializeAsString(), kCallTimeoutMs,
       [this](const rpc::CallResult& result, std::string_view response) {
         etcdserverpb::LeaseKeepAliveResponse renewed;
         const Status status = parse(result, response, renewed);
         next_ = &Registration::renew;
         // The lease may well live on: it is not given up before a member says that it has ended.
         if (!status.ok()) return timer_.arm(kRetryMs);
         if (renewed.ttl() > 0) return timer_.arm(static_cast<uint64_t>(renewed.ttl()) * 1000 / 3);
         LOG_WARN(logger_, "the lease of this proxy's registration has expired; registering again");
         next_ = &Registration::grant;
         timer_.arm(kRetryMs);
       });
}

void Registration::fail(std::string_view what, const Status& why) {
  LOG_WARN_LIMITED(logger_, "failed to register this proxy; will try again", {"reason", what},
                   {"error", why.message()});
  next_ = &Registration::grant;
  timer_.arm(kRetryMs);
}

void Registration::withdraw(UniqueFunction<void()> done) {
  if (std::exchange(withdrawn_, true)) return;
  timer_.cancel();
  call_.reset();
  done_ = std::move(done);
  const auto over = [this] {
    UniqueFunction<void()> told = std::exchange(done_, nullptr);
    if (told) told();
  };
  if (lease_ == 0) return upstream_.executor().post(over);
  etcdserverpb::LeaseRevokeRequest request;
  request.set_id(lease_);
  call(kRevokePath, request.SerializeAsString(), kWithdrawMs,
       [this, over](const rpc::CallResult& result, std::string_view) {
         if (result.status.ok()) {
           LOG_INFO(logger_, "withdrew this proxy's registration");
         } else {
           LOG_WARN(logger_, "this proxy's registration stays until its lease expires",
                    {"error", result.status.message()});
         }
         over();
       });
}

}  // namespace gatehouse::registration
