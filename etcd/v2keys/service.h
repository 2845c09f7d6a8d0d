// Service: the v2 API of etcd 3.4 over HTTP, on the v3 store behind a call target: a member's own
// services, or any cluster's. What it does not have is in docs/reference/rest.md.
//
//   /v2/keys…                                  keys.h, and poll.h for waits
//   /v2/members, /v2/machines, /v2/stats/self  cluster.h
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "common/env/executor.h"
#include "common/http/exchange.h"
#include "common/rpc/client.h"
#include "common/rpc/memory_budget.h"
#include "common/web/answer.h"
#include "etcd/access/http_caller.h"
#include "etcd/v2keys/feeds.h"
#include "etcd/v2keys/layout.h"
#include "etcd/v2keys/response.h"

namespace gatehouse::v2keys {

struct Options {
  std::string prefix = "/v2";          // of the keys, as v3 has them
  uint64_t request_timeout_ms = 7000;  // etcd's, with the default election timeout; 0: none
  // False where the next call may go to a member that has not heard of the last one.
  bool one_member = true;
};

class Service {
 public:
  // etcd's limit of a form.
  static constexpr size_t kMaxBodyBytes = size_t{10} << 20;

  // For one loop, as is all that it answers. What is referred to outlives it.
  Service(env::Executor& executor, rpc::CallTarget& store, etcd::TokenCache& tokens,
          const Options& options, const web::Cors& cors);
  ~Service();

  // For /v2 and the paths below it. Never null.
  std::unique_ptr<http::StreamHandler> start(http::ServerStream& stream);

  // ---- for the exchanges

  const Layout& layout() const { return layout_; }
  Feeds& feeds() { return feeds_; }
  const web::Cors& cors() const { return cors_; }
  bool one_member() const { return options_.one_member; }
  // Makes calls as the client of this request.
  etcd::HttpCaller caller(const http::ServerStream& stream) {
    return {stream, with_passwords_, options_.request_timeout_ms};
  }

  // While client memory is short, long listings continue one at a time, so that each can finish.
  Result<std::shared_ptr<rpc::MemoryBudget::Reservation>> await_turn(
      const env::PeerInfo& peer, UniqueFunction<void()> resume) {
    return turns_.reserve({std::string(peer.ip()), peer.address}, 1, with_passwords_.executor(),
                          std::move(resume));
  }

  // The answer in HTTP's form.
  web::Answer answer_of(const Response& response);
  // Revokes what the response says, behind its back, on behalf of who asked.
  void tidy(const Response& response, const rpc::CallOptions& options);

 private:
  rpc::CallTarget& store_;
  const Options options_;
  const Layout layout_{options_.prefix};
  const web::Cors& cors_;
  Feeds feeds_{store_, layout_};
  etcd::PasswordTarget with_passwords_;
  rpc::MemoryBudget turns_{1};
  uint64_t cluster_id_ = 0;  // 0: not known yet

  // Calls that nobody waits for.
  std::map<uint64_t, std::unique_ptr<rpc::ClientCall>> background_;
  uint64_t next_call_ = 0;
};

}  // namespace gatehouse::v2keys
