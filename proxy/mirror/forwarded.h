// Why a read was forwarded to a member. The names are label values, and so API.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace gatehouse::mirror {

enum class Forwarded : uint8_t {
  kUnmirrored,
  kLinearizable,
  kLoading,
  kLarge,
  kHot,
  kRoom,
  kDenied,
  kOld,
  kUnauthorized,
  kStale,
  kRevision,
  kUnsupported,
};

inline constexpr std::array<std::string_view, 12> kForwardedNames{
    "unmirrored", "linearizable", "loading",      "large", "hot",      "room",
    "denied",     "old",          "unauthorized", "stale", "revision", "unsupported"};

constexpr std::string_view name_of(Forwarded reason) {
  return kForwardedNames[static_cast<size_t>(reason)];
}

}  // namespace gatehouse::mirror
