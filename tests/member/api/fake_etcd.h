// The methods that Lock and Election call, on one server in memory.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/env/executor.h"
#include "common/rpc/server.h"
#include "common/rpc/typed.h"
#include "proto/rpc.pb.h"
#include "tests/etcd/fake_keys.h"

namespace gatehouse::api::testing {

namespace pb = etcdserverpb;

class FakeEtcd : public etcd::testing::FakeKeys {
 public:
  explicit FakeEtcd(rpc::Server& server) {
    on_event = [this](const mvccpb::Event& event) {
      for (Watcher* watcher : watchers_) watcher->see(event);
    };
    rpc::add_unary<pb::RangeRequest, pb::RangeResponse>(
        server, "etcdserverpb.KV", "Range",
        [this](rpc::ServerCall& call, const pb::RangeRequest& request, pb::RangeResponse& response) {
          note(call);
          range(request, response);
          return refusal;
        });
    rpc::add_unary<pb::DeleteRangeRequest, pb::DeleteRangeResponse>(
        server, "etcdserverpb.KV", "DeleteRange",
        [this](rpc::ServerCall& call, const pb::DeleteRangeRequest& request,
               pb::DeleteRangeResponse& response) {
          note(call);
          remove(request.key());
          response.mutable_header()->set_revision(revision);
          return Status();
        });
    rpc::add_unary<pb::LeaseGrantRequest, pb::LeaseGrantResponse>(
        server, "etcdserverpb.Lease", "LeaseGrant",
        [this](rpc::ServerCall&, const pb::LeaseGrantRequest& request, pb::LeaseGrantResponse& response) {
          granted_ttl = request.ttl();
          response.set_id(0xabc);
          return Status();
        });
    server.add({"etcdserverpb.KV", "Txn", rpc::MethodKind::kUnary}, [this](rpc::ServerCall& call) {
      return std::make_unique<Txn>(call, *this);
    });
    server.add({"etcdserverpb.Watch", "Watch", rpc::MethodKind::kBidiStream},
               [this](rpc::ServerCall& call) { return std::make_unique<Watcher>(call, *this); });
  }

  std::vector<std::string> names() const {
    std::vector<std::string> all;
    for (const auto& [key, pair] : pairs) all.push_back(key);
    return all;
  }

  int64_t granted_ttl = 0;
  uint64_t txn_delay_ms = 0;  // from its arrival to its being applied, come what may
  Status refusal;             // of ranges
  std::string metadata;       // "token@peer" of each call that differs from the one before
  size_t watching = 0;

 private:
  // Applied after a while even if the caller has gone: as a proposal is.
  class Txn final : public rpc::ServerHandler {
   public:
    Txn(rpc::ServerCall& call, FakeEtcd& etcd) : call_(call), etcd_(etcd) {}
    void on_message(std::string_view message) override {
      CHECK(rpc::parse_message(message, request_).ok());
    }
    void on_half_close() override {
      etcd_.note(call_);
      timer_ = std::make_unique<env::Timer>(call_.executor(), [this] { apply(); });
      timer_->arm(etcd_.txn_delay_ms);
    }
    void on_cancel(const Status&) override {
      if (timer_ != nullptr && timer_->armed()) apply();
    }

   private:
    void apply() {
      timer_->cancel();
      pb::TxnResponse response;
      CHECK(etcd_.transact(request_, response).ok());
      rpc::send_message(call_, response);
      call_.finish(Status());
    }
    rpc::ServerCall& call_;
    FakeEtcd& etcd_;
    pb::TxnRequest request_;
    std::unique_ptr<env::Timer> timer_;
  };

  class Watcher final : public rpc::ServerHandler {
   public:
    Watcher(rpc::ServerCall& call, FakeEtcd& etcd) : call_(call), etcd_(etcd) {
      ++etcd_.watching;
      etcd_.watchers_.push_back(this);
    }
    ~Watcher() override {
      --etcd_.watching;
      std::erase(etcd_.watchers_, this);
    }
    void on_message(std::string_view message) override {
      etcd_.note(call_);
      CHECK(rpc::parse_message(message, request_).ok());
      pb::WatchResponse created;
      created.set_created(true);
      created.mutable_header()->set_revision(etcd_.revision);
      rpc::send_message(call_, created);
      for (const mvccpb::Event& event : etcd_.history) see(event);
    }
    void on_half_close() override {}
    void on_cancel(const Status&) override {}
    void see(const mvccpb::Event& event) {
      const pb::WatchCreateRequest& range = request_.create_request();
      if (!in_range(event.kv().key(), range.key(), range.range_end())) return;
      if (event.kv().mod_revision() < range.start_revision()) return;
      pb::WatchResponse response;
      response.mutable_header()->set_revision(event.kv().mod_revision());
      *response.add_events() = event;
      rpc::send_message(call_, response);
    }

   private:
    rpc::ServerCall& call_;
    FakeEtcd& etcd_;
    pb::WatchRequest request_;
  };

  void note(const rpc::ServerCall& call) {
    const std::string who =
        std::string(rpc::find(call.metadata(), "token").value_or("-")) + "@" + call.peer().address;
    if (!metadata.ends_with(who)) metadata += (metadata.empty() ? "" : " ") + who;
  }

  std::vector<Watcher*> watchers_;
};

}  // namespace gatehouse::api::testing
