#include "etcd/usage/traffic_table.h"

#include <algorithm>
#include <vector>

namespace gatehouse::usage {

void Counts::add(const Counts& more) {
  requests += more.requests;
  writes += more.writes;
  errors += more.errors;
  received_bytes += more.received_bytes;
  sent_bytes += more.sent_bytes;
  watches += more.watches;
  written_bytes += more.written_bytes;
  leases += more.leases;
  if (port == more.port) {
    port_requests += more.port_requests;
  } else if (port_requests >= more.port_requests) {
    port_requests -= more.port_requests;
  } else {
    port = more.port;
    port_requests = more.port_requests - port_requests;
  }
}

void TrafficTable::add(std::string_view name, const Counts& counts) {
  name = name.substr(0, kMaxNameBytes);
  if (last_ == nullptr || last_->first != name) {
    if (rows_.size() >= kMaxRows && !rows_.contains(name)) evict_small_rows();
    last_ = &find_or_add(rows_, name);
  }
  last_->second.add(counts);
}

void TrafficTable::clear() {
  rows_.clear();
  last_ = nullptr;
}

// Evicts half of the table at once, so that the cost per new name is constant.
void TrafficTable::evict_small_rows() {
  std::vector<NameMap<Counts>::iterator> order;
  order.reserve(rows_.size());
  for (auto row = rows_.begin(); row != rows_.end(); ++row) order.push_back(row);
  const auto by_bytes = order.begin() + kMaxRows / 4;
  const auto evicted = order.begin() + kMaxRows / 2;
  std::nth_element(order.begin(), by_bytes, order.end(),
                   [](auto a, auto b) { return a->second.requests > b->second.requests; });
  std::nth_element(by_bytes, evicted, order.end(),
                   [](auto a, auto b) { return a->second.bytes() > b->second.bytes(); });
  NameMap<Counts> wider;
  for (auto row = evicted; row != order.end(); ++row) {
    const std::string_view name = (*row)->first;
    const size_t mark = of_clients_ ? name.find(kConnectionMark) : name.npos;
    const bool to_host = mark != name.npos && wider.size() < kMaxRows / 4;
    find_or_add(wider, to_host ? name.substr(0, mark) : kOtherRow).second.add((*row)->second);
    rows_.erase(*row);
  }
  for (const auto& [name, counts] : wider) find_or_add(rows_, name).second.add(counts);
}

}  // namespace gatehouse::usage
