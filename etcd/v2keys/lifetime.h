// A node with a time to live has a lease, whose ID holds the end by the writer's clock. Responses
// report that time, and expiry.h takes it as a hint. It never decides that the node has ended.
//
//   63   62 ... 22                          21 ... 0
//   0    milliseconds since 2020 (to 2089)  a checksum over them and the path
//
// The checksum keeps leases that others made apart: one of 4 million of those would pass.
//
// The lease itself is granted for kGraceSeconds more. It ends what nobody ended in time, because no
// server of v2 ran. Pure; any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace gatehouse::v2keys {

inline constexpr int64_t kGraceSeconds = 10;

// Leases hold only ends after this one, 2020-01-01.
inline constexpr int64_t kEpochMs = 1'577'836'800'000;

// The lease for a node at this path. Nothing for an end that no lease can have: the node is
// permanent, as etcd's is with an end after 2262. Times are milliseconds since 1970.
std::optional<int64_t> lease_for(std::string_view path, int64_t ends_ms);

// When the node at this path ends; nothing for lease 0, and for one that v2 did not make for it.
std::optional<int64_t> end_of(std::string_view path, int64_t lease);

}  // namespace gatehouse::v2keys
