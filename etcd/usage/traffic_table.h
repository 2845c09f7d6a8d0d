// TrafficTable: counters by name, in bounded memory.
//
// A full table keeps the rows with the most requests and those with the most bytes, and moves the
// rest into one row named kOtherRow. A name is therefore never overcounted, and the sum is exact.
// In a table of clients, the row of a connection moves into that of its host instead.
//
// Not thread-safe.
#pragma once

#include <cstdint>
#include <string_view>

#include "etcd/usage/names.h"

namespace gatehouse::usage {

struct Counts {
  uint64_t requests = 0;
  uint64_t writes = 0;
  uint64_t errors = 0;
  uint64_t received_bytes = 0;
  uint64_t sent_bytes = 0;
  uint64_t watches = 0;
  // A Boyer-Moore majority vote: at least port_requests of the requests came from this port.
  uint64_t port_requests = 0;
  uint32_t port = 0;
  uint64_t written_bytes = 0;
  uint64_t leases = 0;

  uint64_t bytes() const { return received_bytes + sent_bytes; }
  void add(const Counts& more);
};

class TrafficTable {
 public:
  static constexpr size_t kMaxRows = 512;

  explicit TrafficTable(bool of_clients = false) : of_clients_(of_clients) {}
  TrafficTable(const TrafficTable&) = delete;
  TrafficTable& operator=(const TrafficTable&) = delete;

  void add(std::string_view name, const Counts& counts);
  void clear();
  const NameMap<Counts>& rows() const { return rows_; }

 private:
  void evict_small_rows();

  const bool of_clients_;
  NameMap<Counts> rows_;
  NameMap<Counts>::value_type* last_ = nullptr;  // usually the next one too
};

}  // namespace gatehouse::usage
