#include "proxy/services/lease.h"

#include <string>
#include <utility>

#include "common/base/check.h"
#include "common/codec/proto_fields.h"
#include "etcd/access/credentials.h"
#include "etcd/client/methods.h"
#include "etcd/errors.h"
#include "etcd/fields.h"
#include "etcd/usage/forwarded.h"
#include "proto/rpc.pb.h"
#include "proxy/services/authorizer.h"
#include "proxy/services/resumption.h"

namespace gatehouse::services {

namespace {

// `number` is that of the ID field, which differs between request and response.
bool parse_lease(std::string_view message, uint32_t number, int64_t& lease) {
  lease = 0;
  codec::ProtoFields fields(message);
  while (fields.next()) {
    if (fields.number() == number) lease = fields.int64();
  }
  return fields.ok();
}

}  // namespace

class KeepAliveCall final : public rpc::ServerHandler {
 public:
  KeepAliveCall(rpc::ServerCall& call, KeepAlives& all) : call_(call), all_(all) {}
  // With an upstream stream of its own.
  KeepAliveCall(rpc::ServerCall& call, upstream::Upstream& upstream, UpstreamLimits limits,
                const mirror::Metrics& metrics)
      : call_(call),
        own_(std::make_unique<KeepAlives>(upstream, limits, metrics, onward_options(call, limits),
                                          *this)),
        all_(*own_) {}
  ~KeepAliveCall() override { all_.forget(*this); }

  void on_message(std::string_view message) override {
    int64_t lease = 0;
    if (!parse_lease(message, etcdserverpb::LeaseKeepAliveRequest::kIDFieldNumber, lease)) {
      return finish(etcd::errors::kUndecodable.status(), {});
    }
    lease_ = lease;
    waiting_ = true;
    all_.ask(lease, *this);
  }

  // A member goes on until it has answered what came before.
  void on_half_close() override {
    half_closed_ = true;
    if (!waiting_) finish(Status(), {});
  }

  void on_can_send() override {
    if (std::exchange(blocked_, false) && !waiting_) call_.want_message();
  }

  void on_cancel(const Status&) override { all_.forget(*this); }

 private:
  friend class KeepAlives;

  void answer(std::string_view response) {
    waiting_ = false;
    call_.send(response);
    if (half_closed_) return finish(Status(), {});
    if (call_.can_send()) {
      call_.want_message();
    } else {
      blocked_ = true;
    }
  }

  void finish(const Status& status, const rpc::Metadata& trailing) {
    waiting_ = false;
    call_.finish(status, trailing);
  }

  rpc::ServerCall& call_;
  const std::unique_ptr<KeepAlives> own_;
  KeepAlives& all_;
  int64_t lease_ = 0;
  bool waiting_ = false;  // in KeepAlives::waiting_, at place_
  bool half_closed_ = false;
  bool blocked_ = false;
  std::list<KeepAliveCall*>::iterator place_;
};

KeepAlives::KeepAlives(upstream::Upstream& upstream, UpstreamLimits limits,
                       const mirror::Metrics& metrics)
    : upstream_(upstream),
      limits_(limits),
      metrics_(metrics),
      options_{.metadata = usage::forwarded_metadata({}, ""),
               .max_receive_bytes = limits.max_receive_bytes} {}

KeepAlives::KeepAlives(upstream::Upstream& upstream, UpstreamLimits limits,
                       const mirror::Metrics& metrics, rpc::CallOptions options,
                       KeepAliveCall& client)
    : upstream_(upstream),
      limits_(limits),
      metrics_(metrics),
      options_(std::move(options)),
      client_(&client) {}

KeepAlives::~KeepAlives() { CHECK(waiting_.empty()); }

void KeepAlives::add_to(rpc::Server& server) {
  server.add({"etcdserverpb.Lease", "LeaseKeepAlive", rpc::MethodKind::kBidiStream},
             [this](rpc::ServerCall& call) -> std::unique_ptr<rpc::ServerHandler> {
               if (has_credentials(call.metadata()) || rpc::find(call.metadata(), "hasleader")) {
                 return std::make_unique<KeepAliveCall>(call, upstream_, limits_, metrics_);
               }
               return std::make_unique<KeepAliveCall>(call, *this);
             });
}

void KeepAlives::ask(int64_t lease, KeepAliveCall& call) {
  metrics_.keepalives_in.add();
  std::list<KeepAliveCall*>& calls = waiting_[lease];
  call.place_ = calls.insert(calls.end(), &call);
  if (!stream_) {
    open();
  } else if (calls.size() == 1) {
    send(lease);
  }
}

void KeepAlives::open() {
  stream_ = upstream_.start(client::kLeaseKeepAlive.path,
                            {.stream = true, .repeat = upstream::Repeat::kNever}, options_, *this);
  for (const auto& [lease, calls] : waiting_) send(lease);
}

void KeepAlives::send(int64_t lease) {
  metrics_.keepalives_out.add();
  std::string request;
  codec::append_int64_field(request, etcdserverpb::LeaseKeepAliveRequest::kIDFieldNumber, lease);
  stream_->send(request);
}

void KeepAlives::forget(KeepAliveCall& call) {
  if (!std::exchange(call.waiting_, false)) return;
  const auto calls = waiting_.find(call.lease_);
  calls->second.erase(call.place_);
  // The answer that comes then is nobody's.
  if (calls->second.empty()) waiting_.erase(calls);
}

void KeepAlives::on_message(std::string_view response) {
  attempts_ = 0;
  resumed_ = false;
  int64_t lease = 0;
  if (parse_lease(response, etcd::fields::LeaseKeepAliveResponse::kID, lease)) {
    if (const auto found = waiting_.find(lease); found != waiting_.end()) {
      const std::list<KeepAliveCall*> calls = std::move(found->second);
      waiting_.erase(found);
      for (KeepAliveCall* call : calls) call->answer(response);
    }
  }
  stream_->want_message();
}

void KeepAlives::on_finish(const rpc::CallResult& result) {
  rpc::CallResult kept = result;
  const bool token_refused = client_ != nullptr && etcd::is_token_error(kept.status.message());
  // A new stream gets a new token if the proxy signs it. Any other token is the client's to renew.
  const bool renewable = token_refused && upstream_.signs(options_.metadata);
  if (std::exchange(resumed_, true) && token_refused && !renewable) {
    kept.status = must_reopen();
    attempts_ = kMaxAttempts;
  }
  stream_.reset();
  if (waiting_.empty()) {
    // Nothing to send again: only what the member itself has to say concerns the client.
    if (client_ != nullptr && kept.executed == rpc::Executed::kYes) {
      client_->finish(kept.status, kept.trailing);
    }
    return;
  }
  const bool may_reopen = renewable || kept.status.code() == StatusCode::kUnavailable;
  if (may_reopen && ++attempts_ < kMaxAttempts) return open();
  attempts_ = 0;
  const auto waiting = std::exchange(waiting_, {});
  for (const auto& [lease, calls] : waiting) {
    for (KeepAliveCall* call : calls) call->finish(kept.status, kept.trailing);
  }
}

}  // namespace gatehouse::services
