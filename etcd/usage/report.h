// The requests and responses of proto/usage.proto: limits, merging and JSON. Any thread.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/status.h"
#include "etcd/usage/traffic_table.h"
#include "proto/usage.pb.h"

namespace gatehouse::usage {

inline constexpr char kService[] = "gatehousepb.Usage";
inline constexpr char kTopPath[] = "/gatehousepb.Usage/Top";
inline constexpr char kDiskUsagePath[] = "/gatehousepb.Usage/DiskUsage";
inline constexpr uint64_t kMaxReportRows = 1000;
inline constexpr uint64_t kMaxWindowSeconds = 60;
inline constexpr uint64_t kMaxProxyWindowSeconds = 7200;

// Fills in the defaults. InvalidArgument, starting with the parameter's name, beyond a limit.
Status normalize(gatehousepb::TopRequest& request, uint64_t max_window_seconds = kMaxWindowSeconds);
Status normalize(gatehousepb::DiskUsageRequest& request);
// `name` is "requests", "bytes", "watches", "written" or "leases".
Status set_order(gatehousepb::TopRequest& request, std::string_view name);

// Adds up the traffic of several periods, event loops or members.
struct TrafficSum {
  void add(const gatehousepb::Traffic& traffic);
  // The largest rows. `request` is normalized.
  gatehousepb::Traffic top(const gatehousepb::TopRequest& request) const;

  uint64_t window_ms = 0;
  std::array<NameMap<Counts>, 3> tables;  // clients, users and prefixes, by printable name
};

// Replaces the held clients of `response` with the `limit` largest of `rows`. It adds up the rows of
// one client and kind, and makes the names printable.
void set_held(gatehousepb::TopResponse& response, const std::vector<gatehousepb::HeldRow>& rows,
              uint64_t limit);

// "directory /jobs/, user batch, client python3 (pid 812, user batch)"
std::string describe(const gatehousepb::RefusedRow& row);

// A port that is known to have sent a tenth or more of a client's requests, or 0.
uint32_t busiest_port(const gatehousepb::TrafficRow& row);

std::string to_json(const gatehousepb::TopResponse& response);
std::string to_json(const gatehousepb::DiskUsageResponse& response);

}  // namespace gatehouse::usage
