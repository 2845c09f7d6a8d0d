// What the services of one event loop work with. All that is referred to outlives them.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "common/env/background_pool.h"
#include "common/env/paced_work.h"
#include "common/log/log.h"
#include "common/rpc/memory_budget.h"
#include "common/rpc/parts.h"
#include "member/alarm/alarm_store.h"
#include "member/api/callers.h"
#include "member/api/header.h"
#include "member/api/point_reads.h"
#include "member/api/read_times.h"
#include "member/api/request_log.h"
#include "member/api/view_cache.h"
#include "member/backend/backend.h"
#include "member/lease/lessor.h"
#include "member/membership/cluster.h"
#include "member/mvcc/store.h"
#include "member/replica/lane.h"

namespace gatehouse::api {

struct Limits {
  uint64_t max_txn_ops = 128;
  uint64_t quota_bytes = 0;           // 0: none
  // --warning-unary-request-duration
  std::chrono::nanoseconds warn_request = std::chrono::milliseconds(300);
  uint32_t bcrypt_cost = 10;                 // --bcrypt-cost
  rpc::MemoryBudget* sort_budget = nullptr;  // null: unlimited; outlives all calls
  // For large writes between their proposal and their outcome. Null: unlimited.
  std::shared_ptr<rpc::MemoryBudget> write_budget;
};

// What services ask of the member beside proposals and reads. Any loop's thread; answers come on
// the executor of the lane.
class Operator {
 public:
  virtual ~Operator() = default;
  using Done = std::function<void(const Status&)>;

  // Hashes a password, which takes long by design: on few threads, and not at all where too many
  // wait (false; nothing will be called then).
  virtual bool hash(replica::Lane& lane, std::function<void()> work,
                    std::function<void()> then) = 0;
  virtual void move_leader(replica::Lane& lane, uint64_t target, Done done) = 0;
  // A membership change, by its ConfChange without an id, with etcd's checks before; answered when
  // it was applied on this member, or with why it was not.
  // `token` is the caller's, for another member that will want to see it; "" where there is none.
  virtual void change_membership(replica::Lane& lane, raftpb::ConfChange change, std::string token,
                                 Done done) = 0;
  // What only the leader knows of a lease, asked there: the TTL after a renewal; the fields of a
  // LeaseTimeToLiveResponse after its header. kNotFound; kAborted: this member leads now, and knows
  // itself; kUnavailable: no leader answered in time.
  virtual void renew_at_leader(replica::Lane& lane, int64_t id,
                               std::function<void(Result<int64_t>)> done) = 0;
  virtual void time_to_live_at_leader(replica::Lane& lane, std::string request,
                                      std::function<void(Result<std::string>)> done) = 0;
  // The database was packed: readers let go of the old file.
  virtual void refresh_view() = 0;
  // The database is full: raises the alarm, once.
  virtual void raise_no_space() = 0;
  // Writes that add data must not be proposed: even a refused entry takes space in every log.
  virtual bool out_of_space() const { return false; }
};

struct Context {
  replica::Lane& lane;
  const mvcc::Store& store;
  backend::Backend& backend;
  lease::Lessor& lessor;
  const alarm::AlarmStore& alarms;
  const membership::Cluster& cluster;
  const Callers& callers;
  Operator& operations;
  env::BackgroundPool& background;
  env::BackgroundPool& disk_reads;  // for reads that have missed the page cache
  // For those of many keys, which keep a thread until they end.
  env::BackgroundPool& disk_lists;
  HeaderWriter header;
  ViewCache& views;
  PointReads& points;
  env::PacedWork& lists;  // reads of many keys
  RequestLog& request_log;
  const ReadTimes& read_times;
  // etcd_mvcc_hash_duration_seconds, of the whole database.
  metrics::Histogram hash_duration;
  Limits limits;
  std::string version;  // of the server, "3.7.1"
  log::Logger logger;
};

// Damage is DataLoss on the only voter. Elsewhere it is Unavailable, so that clients and proxies
// try another member.
inline Status client_error(const Context& context, const Status& error) {
  const bool retry = backend::is_damage(error) && !context.lane.progress().leads_alone;
  return retry ? unavailable(error.message()) : error;
}

}  // namespace gatehouse::api
