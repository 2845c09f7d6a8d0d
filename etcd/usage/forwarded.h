// How a proxy names its client to a member. Any client can send this metadata, so it grants nothing
// and is always reported together with the address of the connection. Its presence, even without
// an address, keeps a member from accepting the proxy's certificate as the client's credentials.
#pragma once

#include <string>
#include <string_view>

#include "common/rpc/metadata.h"

namespace gatehouse::usage {

inline constexpr std::string_view kForwardedFor = "x-gatehouse-for";
// Marks a request that the proxy makes for itself, perhaps with a client's credentials. It only
// labels the call in the audit log and in reports, and does not count beside kForwardedFor.
inline constexpr std::string_view kPurpose = "x-gatehouse-purpose";
// Its values. The first three are what the cache costs the members.
inline constexpr std::string_view kForMirror = "mirror";
inline constexpr std::string_view kForPermission = "permission check";
inline constexpr std::string_view kForGets = "shared gets";
inline constexpr std::string_view kForProxy = "proxy";

// The name of a client's connection. The path of a socket is left out, because it may hold
// bytes that a header cannot.
inline std::string_view client_name(std::string_view address) {
  constexpr std::string_view kUnnamed = "unix:#";
  const bool numbered = address.starts_with(kUnnamed) &&
                        address.find_first_not_of("0123456789", kUnnamed.size()) == address.npos;
  return address.starts_with("unix") && !numbered ? "unix" : address;
}

// A copy of the client's metadata with its address, in place of any that it claimed, and without a
// purpose.
inline rpc::Metadata forwarded_metadata(const rpc::Metadata& metadata, std::string_view address) {
  rpc::Metadata onward;
  onward.reserve(metadata.size() + 1);
  for (const auto& entry : metadata) {
    if (entry.first != kForwardedFor && entry.first != kPurpose) onward.push_back(entry);
  }
  onward.emplace_back(kForwardedFor, client_name(address));
  return onward;
}

}  // namespace gatehouse::usage
