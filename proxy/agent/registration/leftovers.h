// Leftovers: finds the records that still lead to a drained service after the proxy has restarted
// with other declarations or under another host name. They expire by themselves, so it stops
// looking once their lifetime has passed.
//
// Thread: the executor's.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <utility>

#include "etcd/client/call.h"
#include "etcd/client/requests.h"

namespace gatehouse::agent {

class Leftovers {
 public:
  // Is given each leased record. Returns true if a drain must wait for it.
  using Inspect = std::function<bool(const mvccpb::KeyValue& record)>;

  Leftovers(env::Executor& executor, rpc::CallTarget& members, uint64_t lifetime_ms,
            Inspect inspect)
      : executor_(executor),
        until_ms_(executor.now_ms() + lifetime_ms),
        inspect_(std::move(inspect)),
        caller_(executor, members, /*timeout_ms=*/3000) {}

  // Reads these prefixes until no leftover remains. Replaces the previous search.
  void search(const std::set<std::string>& prefixes) {
    caller_.cancel();
    request_.Clear();
    for (const std::string& prefix : prefixes) {
      *request_.add_success()->mutable_request_range() = client::prefix_request(prefix);
    }
    pause_ms_ = 25;
    timer_.arm(pause_ms_);
  }

  bool may_remain() const { return request_.success_size() > 0 && executor_.now_ms() < until_ms_; }

 private:
  void read() {
    if (!may_remain()) return;
    caller_.call(client::kTxn, request_, [this](const Status& status, const auto& response) {
      bool found = !status.ok();
      for (const auto& result : response.responses()) {
        for (const mvccpb::KeyValue& record : result.response_range().kvs()) {
          if (record.lease() != 0 && inspect_(record)) found = true;
        }
      }
      if (pause_ms_ < 800) pause_ms_ *= 2;
      found ? timer_.arm(pause_ms_) : request_.Clear();
    });
  }

  env::Executor& executor_;
  const uint64_t until_ms_;
  const Inspect inspect_;
  client::SerialCaller caller_;
  etcdserverpb::TxnRequest request_;  // empty: there is nothing to look for
  uint64_t pause_ms_ = 0;
  env::Timer timer_{executor_, [this] { read(); }};
};

}  // namespace gatehouse::agent
