// Expiry: ends the nodes whose time has come, a directory with all below it, and leaves a record as
// every write of v2 does. All servers of v2 do so, members and proxies: the transaction asks that
// the node still has the lease that says its end, so only one of them succeeds. Each waits a moment
// of its own before, in which it mostly hears that another was first.
//
// The time of day only says when to ask for the lease. A node is deleted once its time to live has
// provably passed, by either of two monotonic clocks:
//
// - the leader's: less than kGraceSeconds are left of the lease;
// - this server's, counted from when it first saw the node. An election restarts the lease, but not
//   this count.
//
// What has an end is read from the store once, then followed by a watch. One for each server is
// enough.
//
// Thread: the store's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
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
  static constexpr int64_t kMinDelayMs = 50;   // a lease starts a moment after the writer's clock
  static constexpr int64_t kMaxDelayMs = 350;  // etcd looks twice a second
  static constexpr size_t kEndsAtOnce = 64;
  static constexpr int64_t kRetryMs = 1000;

  // Times are the executor's.
  struct Ending {
    int64_t lease = 0;
    int64_t revision = 0;       // of the write that attached the lease
    int64_t granted_by_ms = 0;  // the lease is at least this old
    int64_t due_ms = 0;         // when to ask for it
    bool listed = true;         // false while a new listing has not reached it
  };

  int64_t now_ms() const { return static_cast<int64_t>(executor_.now_ms()); }
  rpc::CallOptions call_options() const;

  // Reads the keys from `key` on, as they were at the revision; 0: as they are.
  void read_all();
  void read_page();
  void on_page(std::string_view message);
  void on_change(mvccpb::Event change) override;
  void on_revision_end() override { wait_for_next(); }
  void on_watch_end(int64_t compacted) override;

  bool is_known(const std::string& key, int64_t lease, int64_t revision) const;
  void note(const mvccpb::KeyValue& kv);
  void forget(const std::string& key);

  void schedule(const std::string& key, int64_t wait_ms);
  void wait_for_next();
  void end_due();
  // Drops the answer if the node has changed meanwhile. After a failure, the node is due again.
  using OnAnswer = std::function<void(std::string_view message)>;
  void call(const std::string& key, std::string_view method, std::string_view request,
            const OnAnswer& on_answer);
  void ask_for_lease(const std::string& key);
  void on_lease(const std::string& key, std::string_view message);
  void end(const std::string& key);

  env::Executor& executor_;
  rpc::CallTarget& store_;
  rpc::CallTarget& watches_;
  const Layout layout_;
  const int64_t delay_ms_;
  client::Pager pager_{etcd::kAllKeys};

  // By their keys in v3.
  std::map<std::string, Ending> nodes_;
  std::set<std::pair<int64_t, std::string>> by_due_;  // those that are not under way
  std::map<std::string, std::unique_ptr<rpc::ClientCall>> under_way_;

  std::unique_ptr<rpc::ClientCall> reading_;
  std::unique_ptr<StoreWatch> watch_;
  env::Timer begin_timer_;
  env::Timer due_timer_;
};

}  // namespace gatehouse::v2keys
