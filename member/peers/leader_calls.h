// LeaderCalls: questions of this member's clients that only the leader can answer, asked at its
// peer URLs: how long leases live, whether a learner has kept up.
//
// Thread: that of the replica's loop.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/env/executor.h"
#include "member/membership/cluster.h"
#include "member/replica/progress.h"
#include "member/transport/fetch.h"

namespace gatehouse::member {

class LeaderCalls {
 public:
  // All outlive it.
  LeaderCalls(env::Executor& executor, transport::ConnectionPool& pool,
              membership::Cluster& cluster, const replica::Progress& progress);
  ~LeaderCalls();  // nobody hears anything any more

  // Until `timeout_ms` from now, whoever leads then; `done` from a later turn. kAborted: this
  // member leads, and knows itself. kUnavailable: no leader answered in time, with etcd's text.
  using Done = std::function<void(Result<transport::Fetched>)>;
  void ask(transport::Question question, uint64_t timeout_ms, Done done);

 private:
  struct Call;
  using Calls = std::list<std::unique_ptr<Call>>;

  bool has_idle_connection(uint64_t member_id) const;
  bool may_attempt() const;
  void attempt(Call& call);
  void note_exchange(uint64_t took_us);
  void again(Call& call);
  void start_queued();
  void finish(Call& call, Result<transport::Fetched> result);

  env::Executor& executor_;
  transport::ConnectionPool& pool_;
  membership::Cluster& cluster_;
  const replica::Progress& progress_;
  Calls calls_;
  // Each attempt takes a descriptor here and at the leader, out of the range for peers.
  const size_t max_attempts_;
  struct InFlight {
    size_t attempts = 0;
    size_t dials = 0;  // attempts that had to open a connection
  };
  std::map<uint64_t, InFlight> in_flight_;  // by leader
  uint64_t exchange_us_ = 0;                // how long an attempt takes on an open connection
  std::deque<Call*> queued_;
};

}  // namespace gatehouse::member
