// StoreWatch: v3's watch over all that v2 keeps, the record included.
//
// Thread: the store's.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "common/rpc/client.h"
#include "etcd/client/watch_reader.h"
#include "etcd/v2keys/layout.h"
#include "proto/kv.pb.h"

namespace gatehouse::v2keys {

class StoreWatch final : private rpc::ClientHandler {
 public:
  class Reader {
   public:
    // Changes arrive in order and with prev_kv. A large revision can take many turns.
    virtual void on_change(mvccpb::Event change) = 0;
    // The changes since the previous call were one whole revision.
    virtual void on_revision_end() = 0;
    // The last call: the connection broke, or the store refuses. `compacted`, unless 0: the history
    // begins after this revision, and the watch was to begin before.
    virtual void on_watch_end(int64_t compacted) = 0;

   protected:
    ~Reader() = default;
  };

  // From revision `from` on, which is above 0. What is referred to outlives it. The reader may
  // destroy it within on_revision_end() and on_watch_end().
  StoreWatch(rpc::CallTarget& store, const rpc::CallOptions& options, const Layout& layout,
             int64_t from, Reader& reader);
  ~StoreWatch();

 private:
  bool accepts_parts() const override { return true; }
  void on_message(std::string_view message) override { on_part(message, 0); }
  void on_part(std::string_view bytes, size_t remaining) override;
  void on_finish(const rpc::CallResult& result) override;
  bool add_change(const etcd::EventView& event);
  // False if the reader has destroyed this object.
  bool end_revision();
  void end(int64_t compacted);

  Reader& reader_;
  bool ended_ = false;
  bool* destroyed_ = nullptr;         // during end_revision()
  int64_t revision_ = 0;              // that has begun and not ended; 0: none
  std::optional<client::WatchReader> response_;  // while it is incomplete
  std::vector<mvccpb::Event> changes_;           // of the current part
  std::unique_ptr<rpc::ClientCall> call_;
};

}  // namespace gatehouse::v2keys
