// RewindCheck: finds out whether the cluster has lost revisions that a stream's watchers have seen,
// as after a restore by etcdutl, a wipe or a reverted volume.
//
// A member that resumes a watcher at a lower revision may only be lagging. A linearizable read
// decides it, because that reaches every revision that was reported before. The watchers of a
// stream share the read, which is made with the client's credentials and repeated until answered.
//
// Thread: the upstream's loop.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "common/base/unique_function.h"
#include "common/rpc/client.h"
#include "common/rpc/server.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::proxy::api {

class RewindCheck {
 public:
  // The client and the upstream outlive it. `on_rewound` runs in a later turn, and must not call or
  // destroy the check.
  RewindCheck(const rpc::ServerCall& client, upstream::Upstream& upstream,
              UniqueFunction<void(int64_t watch_id)> on_rewound);

  // The watcher has seen this revision, and may read this key.
  void add(int64_t watch_id, int64_t revision, std::string key);
  bool contains(int64_t watch_id) const { return doubts_.contains(watch_id); }
  void remove(int64_t watch_id) { doubts_.erase(watch_id); }
  void clear();

 private:
  struct Doubt {
    int64_t revision = 0;
    std::string key;
    bool asked = false;  // it is older than the last read
  };

  void read();
  void on_answer(const Status& status, std::string_view response);

  const rpc::ServerCall& client_;
  upstream::Upstream& upstream_;
  UniqueFunction<void(int64_t watch_id)> on_rewound_;
  std::map<int64_t, Doubt> doubts_;
  std::unique_ptr<rpc::ClientCall> call_;
  env::Timer timer_;
};

}  // namespace gatehouse::proxy::api
