// StoreWatch: v3's watch over all that v2 keeps, the record included.
//
// Thread: the store's.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "common/rpc/client.h"
#include "etcd/v2keys/layout.h"
#include "proto/kv.pb.h"

namespace gatehouse::v2keys {

class StoreWatch final : private rpc::ClientHandler {
 public:
  class Reader {
   public:
    // All that one revision changed, with prev_kv; valid during the call. Revisions come in order.
    virtual void on_revision(int64_t revision,
                             const std::vector<const mvccpb::Event*>& changes) = 0;
    // The last call: the connection broke, or the store refuses. `compacted`, unless 0: the history
    // begins after this revision, and the watch was to begin before.
    virtual void on_watch_end(int64_t compacted) = 0;

   protected:
    ~Reader() = default;
  };

  // From revision `from` on, which is above 0. What is referred to outlives it. The reader may
  // destroy it within its callbacks.
  StoreWatch(rpc::CallTarget& store, const rpc::CallOptions& options, const Layout& layout,
             int64_t from, Reader& reader);
  ~StoreWatch();

 private:
  void on_message(std::string_view message) override;
  void on_finish(const rpc::CallResult& result) override;
  void end(int64_t compacted);

  Reader& reader_;
  bool ended_ = false;
  bool* destroyed_ = nullptr;  // where on_message wants to know it
  std::unique_ptr<rpc::ClientCall> call_;
};

}  // namespace gatehouse::v2keys
