// PointReads: the gets of one turn, looked up together at its end. What a get costs the store is a
// chain of cache misses, and those of several keys can be under way at once. The same goes for
// reads from the disk, which another thread does while the other gets are answered.
//
// Thread: that of its executor.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/env/background_pool.h"
#include "common/env/executor.h"
#include "member/api/view_cache.h"

namespace gatehouse::api {

class PointReads final : private env::TurnEndHook {
  struct DiskBatch;

 public:
  struct Outcome {
    int64_t revision;         // of the view
    std::string_view record;  // the encoded mvccpb.KeyValue; empty: there is no such key
    uint64_t began_us;        // the lookup that it was part of
    uint64_t ended_us;
    std::string& scratch;  // for the response; empty
    bool intact = true;    // false: this or another key of the lookup is damaged; ignore `record`
  };

  class Read {
   public:
    Read() = default;
    Read(const Read&) = delete;
    Read& operator=(const Read&) = delete;

   protected:
    // Before its outcome, too.
    virtual ~Read();
    // The outcome is valid during the call.
    virtual void on_read(const Outcome& outcome) = 0;

   private:
    friend class PointReads;
    PointReads* owner_ = nullptr;  // while it waits
    std::shared_ptr<DiskBatch> batch_;  // instead, while it waits for the disk
    size_t place_ = 0;
  };

  PointReads(env::Executor& executor, ViewCache& views, env::BackgroundPool& disk_reads)
      : executor_(executor), views_(views), disk_reads_(disk_reads) {}
  ~PointReads() override;  // nothing waits

  // The key, which lives as long as `read` does, as it is at the end of this turn.
  void add(Read& read, std::string_view key);

 private:
  void on_turn_end() override;
  void look_up(size_t first, size_t count);
  void defer(size_t place);
  void read_from_disk();

  env::Executor& executor_;
  ViewCache& views_;
  env::BackgroundPool& disk_reads_;
  std::shared_ptr<DiskBatch> deferred_;  // not yet started
  std::vector<Read*> reads_;            // null: it has gone, or was told
  std::vector<std::string_view> keys_;  // of each
  std::string scratch_;
};

}  // namespace gatehouse::api
