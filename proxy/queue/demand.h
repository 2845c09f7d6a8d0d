// Demand: what a request asks of the members, as far as can be told before it is sent.
//
// Pure; any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "etcd/rpcs.h"

namespace gatehouse::queue {

enum class Kind : uint8_t { kRead, kList, kWrite, kLogin };
inline constexpr size_t kKindCount = 4;
std::string_view name_of(Kind kind);  // "read", "list", "write", "login"

// Calls are weighed in units of this many bytes. The smallest call weighs 1.
inline constexpr size_t kUnitBytes = 512;
inline constexpr uint32_t kMaxSmallWeight = 4;
// A list or a login can cost a member any amount of time or memory.
inline constexpr uint32_t kListWeight = 128;
inline constexpr uint32_t kLoginWeight = 4 * kListWeight;
// To sort a list, a member loads its whole range, whatever the limit. To hash the store, it reads
// all of it.
inline constexpr uint32_t kScanWeight = 4 * kListWeight;

constexpr uint32_t weight_of(size_t bytes) { return static_cast<uint32_t>(1 + bytes / kUnitBytes); }

// What a request can add to the database.
struct Stored {
  uint64_t bytes = 0;
  // A view of the key that gets the most, without the namespace. Empty for a lease.
  std::string_view key;
};

struct Demand {
  Kind kind = Kind::kRead;
  // A hash of the directory of the request's first key, at a depth of two. Applications keep their
  // keys in different directories, so this tells them apart however many connections they use.
  size_t directory = 0;
  uint32_t weight = 1;
  Stored stored = {};  // NOLINT(readability-redundant-member-init): optional
};

// The first `depth` names of the key, up to the first one that begins with a digit. "/app/17/state"
// is in "/app/" at any depth.
std::string_view directory_of(std::string_view key, size_t depth);

// `rpc.work` is not kExempt. The first `namespace_bytes` of each key are the same for all clients.
// A malformed request has the demand of the fields that precede the fault.
Demand demand_of(const etcd::Rpc& rpc, std::string_view request, size_t namespace_bytes);

}  // namespace gatehouse::queue
