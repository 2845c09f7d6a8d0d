// Members in memory, on virtual time: as much of leases and transactions as the records of services
// need, and what became of each key.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "common/rpc/local_target.h"
#include "common/rpc/server.h"
#include "common/rpc/typed.h"
#include "etcd/errors.h"
#include "proto/rpc.pb.h"
#include "tests/common/sim/executor.h"
#include "tests/etcd/fake_keys.h"

namespace gatehouse::agent::testing {

class FakeCluster : public etcd::testing::FakeKeys {
 public:
  explicit FakeCluster(env::SimExecutor& sim) : sim_(sim), target(server_, sim) {
    has_lease = [this](int64_t id) { return leases_.contains(id); };
    on_event = [this](const mvccpb::Event& event) {
      if (event.type() == mvccpb::Event::DELETE) deleted.push_back(event.kv().key());
    };
    add<etcdserverpb::LeaseGrantRequest, etcdserverpb::LeaseGrantResponse>(
        "etcdserverpb.Lease", "LeaseGrant", [this](const auto& request, auto& response) {
          const int64_t id = ++last_lease_;
          leases_[id] = {request.ttl(), sim_.now_ms() + ms(request.ttl())};
          response.set_id(id);
          response.set_ttl(request.ttl());
          return Status();
        });
    add<etcdserverpb::LeaseKeepAliveRequest, etcdserverpb::LeaseKeepAliveResponse>(
        "etcdserverpb.Lease", "LeaseKeepAlive", [this](const auto& request, auto& response) {
          ++renewals;
          const auto lease = leases_.find(request.id());
          if (lease == leases_.end()) return Status();
          lease->second.ends_ms = sim_.now_ms() + ms(lease->second.ttl_s);
          response.set_ttl(lease->second.ttl_s);
          return Status();
        });
    add<etcdserverpb::LeaseRevokeRequest, etcdserverpb::LeaseRevokeResponse>(
        "etcdserverpb.Lease", "LeaseRevoke", [this](const auto& request, auto&) {
          end_lease(request.id());
          return Status();
        });
    add<etcdserverpb::LeaseTimeToLiveRequest, etcdserverpb::LeaseTimeToLiveResponse>(
        "etcdserverpb.Lease", "LeaseTimeToLive", [this](const auto& request, auto& response) {
          response.set_ttl(leases_.contains(request.id()) ? 1 : -1);
          for (const std::string& key : keys_of(request.id())) response.add_keys(key);
          return Status();
        });
    add<etcdserverpb::TxnRequest, etcdserverpb::TxnResponse>(
        "etcdserverpb.KV", "Txn",
        [this](const auto& request, auto& response) { return carry_out(request, response); });
  }

  // The keys that are there now, with their values.
  std::map<std::string, std::string> keys() {
    expire();
    std::map<std::string, std::string> all;
    for (const auto& [key, pair] : pairs) all[key] = pair.value();
    return all;
  }
  int64_t lease_of(const std::string& key) { return pairs.at(key).lease(); }
  size_t leases() {
    expire();
    return leases_.size();
  }
  void end_lease(int64_t lease) {
    leases_.erase(lease);
    FakeKeys::revoke(lease);
  }
  void grant(int64_t id, int64_t ttl_s) { leases_[id] = {ttl_s, sim_.now_ms() + ms(ttl_s)}; }
  // By another client, so the key is not listed in `deleted`.
  void lose(const std::string& key) { pairs.erase(key); }
  // No leader: nothing is answered and no lease ends; when there is one again, their time begins
  // anew.
  void set_away(bool away) {
    expire();
    away_ = away;
    for (auto& [id, lease] : leases_) lease.ends_ms = sim_.now_ms() + ms(lease.ttl_s);
  }

  int writes = 0;              // transactions that do more than read
  int reads = 0;               // the others
  bool loses_answers = false;  // of transactions that it has carried out
  bool denies = false;
  bool read_only = false;
  int renewals = 0;
  int calls = 0;
  size_t response_bytes = 0;  // of transactions
  int max_operations = 128;
  std::vector<std::string> deleted;  // keys, whyever they went

 private:
  struct Lease {
    int64_t ttl_s;
    uint64_t ends_ms;
  };

  static uint64_t ms(int64_t seconds) { return static_cast<uint64_t>(seconds) * 1000; }

  template <typename Request, typename Response, typename Function>
  void add(const char* service, const char* method, Function function) {
    rpc::add_unary<Request, Response>(
        server_, service, method,
        [this, function](rpc::ServerCall&, const Request& request, Response& response) {
          ++calls;
          if (away_) return unavailable("etcdserver: no leader");
          if (denies) return invalid_argument("etcdserver: user name is empty");
          expire();
          return function(request, response);
        });
  }

  void expire() {
    if (away_) return;
    std::vector<int64_t> ended;
    for (const auto& [id, lease] : leases_) {
      if (lease.ends_ms <= sim_.now_ms()) ended.push_back(id);
    }
    for (const int64_t id : ended) end_lease(id);
  }

  Status carry_out(const etcdserverpb::TxnRequest& request, etcdserverpb::TxnResponse& response) {
    const bool only_reads = request.success().empty() || request.success(0).has_request_range();
    ++(only_reads ? reads : writes);
    if (request.success_size() > max_operations) return etcd::errors::kTooManyOps.status();
    if (read_only && !only_reads) {
      return Status(StatusCode::kPermissionDenied, "etcdserver: permission denied");
    }
    GATEHOUSE_RETURN_IF_ERROR(transact(request, response));
    response_bytes += response.ByteSizeLong();
    return loses_answers ? unavailable("etcdserver: request timed out") : Status();
  }

  env::SimExecutor& sim_;
  rpc::Server server_;
  std::map<int64_t, Lease> leases_;
  int64_t last_lease_ = 100;
  bool away_ = false;

 public:
  rpc::LocalTarget target;  // last: it refers to the server
};

}  // namespace gatehouse::agent::testing
