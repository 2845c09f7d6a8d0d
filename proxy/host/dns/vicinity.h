// Vicinity: how near an address is to this host, by the addresses and masks of its interfaces.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace gatehouse::dns {

struct Vicinity {
  enum Distance : uint8_t { kThisHost, kSameNetwork, kFar, kDistances };

  struct Interface {
    std::string address;  // 4 or 16 bytes
    std::string mask;     // as many

    bool operator==(const Interface&) const = default;
  };

  // As they are now; none where the kernel does not say.
  static Vicinity of_this_host();

  Distance distance(std::string_view address) const;

  std::vector<Interface> interfaces;
};

}  // namespace gatehouse::dns
