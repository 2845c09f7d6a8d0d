// Writers: how much each writer has offered over the last minute, in bounded memory.
//
// A writer is a directory, as in the queue (queue/demand.h). A key without a directory is a writer
// together with those that differ from it only after the first digit.
//
// Names are *countless* if more than kMaxNames of them have been used within ten minutes. Countless
// subdirectories count as their parent, and countless top-level directories as the root. A parent is
// then divided by connection, unless those are countless too. So are lease grants.
//
// Pure: time comes in with each call. One thread at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <unordered_map>

#include "proxy/queue/demand.h"

namespace gatehouse::quota {

struct Writer {
  std::string_view directory;  // a part of the key, or a description in parentheses
  uint64_t offered_bytes = 0;  // over the last minute
};

class Writers {
 public:
  static constexpr size_t kMaxNames = 128;

  // The result includes this write.
  Writer offer(const queue::Stored& write, std::string_view connection, uint64_t now_ms);

 private:
  class Rate {
   public:
    // Returns the bytes of the last minute. Those of the previous period count in proportion.
    uint64_t add(uint64_t bytes, uint64_t now_ms);

   private:
    uint64_t period_ = 0;
    uint64_t current_ = 0;
    uint64_t previous_ = 0;
  };

  template <typename Value>
  class Names {
   public:
    // Null while the names are countless.
    Value* use(std::string_view name, uint64_t now_ms);

   private:
    struct Entry {
      Value value;
      uint64_t used_ms = 0;
    };

    std::unordered_map<size_t, Entry> entries_;  // by hash
    uint64_t sweep_ms_ = 0;
    uint64_t countless_until_ms_ = 0;
  };

  struct Parent {
    Names<Rate> children;
    Names<Rate> connections;
    Rate all;

    uint64_t add_by_connection(uint64_t bytes, std::string_view connection, uint64_t now_ms);
  };

  Names<Parent> parents_;
  Parent root_;
  Parent leases_;
};

}  // namespace gatehouse::quota
