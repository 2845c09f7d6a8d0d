// ApiServer: the requests of one kube-apiserver, over one connection.
//
// Objects are divided among kResources key prefixes, and events have one more. The server lists
// the objects, watches every prefix with prev_kv, and takes the mod_revision for an update from
// that watch. Each value starts with the time at which its write was due, so that latencies
// include any time that the load generator was late.
//
// Thread: its executor's.
#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "common/env/executor.h"
#include "common/rpc/client.h"
#include "proto/rpc.pb.h"
#include "tests/bench/gatehouse_bench/histogram.h"
#include "tests/bench/gatehouse_bench/options.h"

namespace gatehouse::bench::kubernetes {

inline constexpr uint64_t kResources = 10;

// Shared by the servers of one step.
struct Counts {
  uint64_t measured_from_us = UINT64_MAX;  // writes that were due earlier are not measured
  Histogram writes;
  Histogram events;
  Histogram lists;
  uint64_t conflicts = 0;
  uint64_t compactions = 0;
  int64_t compacted_at = 0;  // the cluster's revision at the last call of compact()
  Status error;              // the first one
};

class ApiServer final : private rpc::ClientHandler {
 public:
  // All arguments must outlive it.
  ApiServer(env::Executor& executor, rpc::CallTarget& target, const Options& options,
            Counts& counts);

  // Reads all objects of a resource in pages, at one revision.
  void list(uint64_t resource);
  // Starts the watches. Requires that nothing was written since the lists.
  void watch();
  // Creates or replaces an object, and repeats the write after a conflict.
  void update(uint64_t object, uint64_t due_us);
  // Creates a new key with a lease. Requires watch().
  void record_event(uint64_t number, uint64_t due_us);
  // Compacts to the revision of the previous call.
  void compact();

  bool exists(uint64_t object) const { return revisions_[object] != 0; }
  bool watching() const { return watches_ == kResources + 1 && lease_ != 0; }
  size_t calls_in_flight() const { return calls_.size(); }

 private:
  template <typename Response, typename Request, typename Done>
  void call(std::string_view path, const Request& request, Done done);
  void list_page(etcdserverpb::RangeRequest request, uint64_t began_us);
  void write(std::string key, int64_t mod_revision, int64_t lease, uint64_t due_us);
  void grant_lease();
  void remember(const mvccpb::KeyValue& object);
  void measure(Histogram& latencies, uint64_t due_us);
  void fail(const Status& why);
  KeySpace keys_of(uint64_t resource) const;

  void on_message(std::string_view message) override;
  void on_finish(const rpc::CallResult& result) override;

  env::Executor& executor_;
  rpc::CallTarget& target_;
  const Options& options_;
  Counts& counts_;
  rpc::CallOptions call_options_;
  std::vector<int64_t> revisions_;  // by object
  int64_t revision_ = 0;
  int64_t lease_ = 0;
  uint64_t leased_ = 0;
  uint64_t lease_asked_ms_ = 0;
  uint64_t watches_ = 0;
  // Reused, because the load generator shares its cores with the servers.
  etcdserverpb::TxnRequest txn_;
  etcdserverpb::WatchResponse notification_;
  std::unique_ptr<rpc::ClientCall> watch_;
  std::list<std::unique_ptr<rpc::ClientCall>> calls_;
};

}  // namespace gatehouse::bench::kubernetes
