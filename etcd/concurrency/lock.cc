#include "etcd/concurrency/lock.h"

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "etcd/client/methods.h"
#include "etcd/concurrency/queue_place.h"
#include "proto/v3lock.pb.h"

namespace gatehouse::concurrency {

namespace {

namespace pb = etcdserverpb;

class Lock final : public Served<v3lockpb::LockRequest> {
 public:
  using Served::Served;

  void on_cancel(const Status&) override {
    if (place_) place_->leave();
    place_.reset();
  }

 private:
  void run() override {
    with_lease(request.lease(), [this](int64_t lease) {
      place_.emplace(service, call,
                     QueuePlace::Request{queue_prefix(request.name()), lease, request.lease() == 0,
                                         std::nullopt,
                                         Status(StatusCode::kUnknown, "mutex: session is expired")},
                     [this](const Status& status) { on_turn(status); });
    });
  }

  void on_turn(const Status& status) {
    if (!status.ok()) {
      if (!invites_retry(status) || request.lease() == 0) place_->leave();
      return call.finish(status);
    }
    v3lockpb::LockResponse response;
    *response.mutable_header() = place_->last_header();
    response.set_key(place_->key());
    answer(response);
  }

  std::optional<QueuePlace> place_;
};

class Unlock final : public Served<v3lockpb::UnlockRequest> {
 public:
  using Served::Served;

 private:
  void run() override {
    pb::DeleteRangeRequest range;
    range.set_key(request.key());
    ask(client::kDeleteRange, range, [this](const pb::DeleteRangeResponse& deleted) {
      v3lockpb::UnlockResponse response;
      *response.mutable_header() = deleted.header();
      answer(response);
    });
  }
};

}  // namespace

std::unique_ptr<rpc::ServerHandler> start_lock(rpc::ServerCall& call, Service& service) {
  return std::make_unique<Lock>(call, service);
}

void LockService::add_to(rpc::Server& server) {
  Service& service = service_;
  server.add({"v3lockpb.Lock", "Lock", rpc::MethodKind::kUnary},
             [&service](rpc::ServerCall& call) { return std::make_unique<Lock>(call, service); });
  server.add({"v3lockpb.Lock", "Unlock", rpc::MethodKind::kUnary},
             [&service](rpc::ServerCall& call) { return std::make_unique<Unlock>(call, service); });
}

}  // namespace gatehouse::concurrency
