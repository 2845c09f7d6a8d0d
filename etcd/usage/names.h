// The names under which traffic is counted and logged. Pure; any thread.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <unordered_map>

namespace gatehouse::usage {

inline constexpr std::string_view kOtherRow = "(other)";
// A local client is counted as its host, this character and its connection, so that a report can
// look up its program. No header can contain the character.
inline constexpr char kConnectionMark = '\n';
// Longer names are truncated, which bounds the size of a table.
inline constexpr size_t kMaxNameBytes = 128;

struct NameHash {
  using is_transparent = void;
  size_t operator()(std::string_view name) const { return std::hash<std::string_view>{}(name); }
};
template <typename Value>
using NameMap = std::unordered_map<std::string, Value, NameHash, std::equal_to<>>;

template <typename Value>
auto& find_or_add(NameMap<Value>& map, std::string_view name) {
  const auto found = map.find(name);
  return found != map.end() ? *found : *map.emplace(name, Value()).first;
}

// The first two directories of a key: "/registry/pods/" for "/registry/pods/default/web". A key
// without a directory ends before its first digit or non-ASCII byte: "job-" for "job-17".
std::string_view traffic_prefix(std::string_view key);

// Text that is safe in a terminal and in JSON. Control characters, backslashes and bytes that are
// not UTF-8 become \xNN, so the original can be recovered.
std::string printable(std::string_view bytes);

struct HostAndPort {
  std::string_view host;  // "unix" for a Unix socket
  uint16_t port = 0;
};
// `address` has the form of env::PeerInfo::address.
HostAndPort split_address(std::string_view address);

}  // namespace gatehouse::usage
