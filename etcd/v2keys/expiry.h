// Expiry: ends the nodes whose time has come, a directory with all below it, and leaves a record as
// every write of v2 does. All servers of v2 do so, members and proxies: the transaction asks that
// the node still has the lease that says its end, so only one of them succeeds. Each waits a moment
// of its own before, in which it mostly hears that another was first.
//
// What has an end is read from the store once, then followed by a watch. One for each server is
// enough.
//
// Thread: the store's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/env/entropy.h"
#include "common/env/executor.h"
#include "common/rpc/client.h"
#include "etcd/client/pager.h"
#include "etcd/v2keys/layout.h"
#include "etcd/v2keys/store_watch.h"

namespace gatehouse::v2keys {

class Expiry final : private StoreWatch::Reader {
 public:
  // What is referred to outlives it. `watches` is where the calls go that live long.
  Expiry(env::Executor& executor, env::Entropy& entropy, rpc::CallTarget& store,
         rpc::CallTarget& watches, const std::string& prefix);
  ~Expiry();

  size_t nodes() const { return nodes_.size(); }

 private:
  static constexpr uint64_t kMaxDelayMs = 400;  // etcd looks twice a second
  static constexpr size_t kEndsAtOnce = 64;
  static constexpr uint64_t kRetryMs = 1000;

  struct Ending {
    int64_t ends_ms = 0;
    int64_t lease = 0;
  };

  rpc::CallOptions call_options() const;

  // Reads the keys from `key` on, as they were at the revision; 0: as they are.
  void read_all();
  void read_page();
  void on_page(std::string_view message);
  void on_change(mvccpb::Event change) override;
  void on_revision_end() override { wait_for_next(); }
  void on_watch_end(int64_t compacted) override;

  void note(const mvccpb::KeyValue& kv);
  void forget(const std::string& key);

  void wait_for_next();
  void end_due();
  void end(const std::string& key, int64_t lease);

  env::Executor& executor_;
  rpc::CallTarget& store_;
  rpc::CallTarget& watches_;
  const Layout layout_;
  const uint64_t delay_ms_;
  client::Pager pager_{etcd::kAllKeys};

  // By their keys in v3.
  std::map<std::string, Ending> nodes_;
  std::set<std::pair<int64_t, std::string>> by_end_;
  std::map<std::string, std::unique_ptr<rpc::ClientCall>> under_way_;

  std::unique_ptr<rpc::ClientCall> reading_;
  std::unique_ptr<StoreWatch> watch_;
  env::Timer begin_timer_;
  env::Timer due_timer_;
};

}  // namespace gatehouse::v2keys
