#include "proxy/agent/registration/keep_markers.h"

#include <algorithm>
#include <utility>

namespace gatehouse::agent {

KeepMarkers::KeepMarkers(env::Executor& executor, rpc::CallTarget& members,
                         const etcd::ServiceKeys& keys, int64_t ttl_s, log::Logger logger)
    : executor_(executor),
      members_(members),
      keys_(keys),
      ttl_s_(ttl_s),
      logger_(std::move(logger)) {}

LeasedRecords& KeepMarkers::lease_for(uint32_t keep_s) {
  // Frequent renewals keep what is left of the lease close to its TTL.
  const LeasedRecords::Options options{
      .ttl_s = keep_s + ttl_s_, .linger_s = 0, .optional = true, .renewals_per_ttl = 10};
  return leases_.try_emplace(keep_s, executor_, members_, options, count_, logger_).first->second;
}

void KeepMarkers::set(const std::string& key, const std::string& value, uint32_t keep_s) {
  for (auto& [seconds, lease] : leases_) {
    if (seconds != keep_s) lease.erase(keys_.marker_key(key));
  }
  if (keep_s != 0) lease_for(keep_s).set(keys_.marker_key(key), value);
}

void KeepMarkers::erase_inherited(const std::string& key, const std::string& value,
                                  uint32_t keep_s) {
  if (keep_s != 0) lease_for(keep_s).erase_inherited(keys_.marker_key(key), value);
}

bool KeepMarkers::written(const std::string& key) const {
  return std::ranges::any_of(
      leases_, [&](const auto& each) { return each.second.written(keys_.marker_key(key)); });
}

bool KeepMarkers::inherited(const std::string& key) const {
  return std::ranges::any_of(
      leases_, [&](const auto& each) { return each.second.inherited(keys_.marker_key(key)); });
}

std::string KeepMarkers::problem(const std::string& key) const {
  std::string text;
  for (const auto& [seconds, lease] : leases_) text += lease.problem(keys_.marker_key(key));
  return text;
}

}  // namespace gatehouse::agent
