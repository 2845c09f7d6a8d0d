// Numbers and bytes in lower-case hexadecimal. Pure; any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace gatehouse {

// With at least `digits` digits. Without leading zeros, this is how etcd writes IDs.
std::string to_hex(uint64_t number, size_t digits = 1);
// Accepts only digits, of either case.
std::optional<uint64_t> parse_hex(std::string_view text);

// Two digits for each byte.
std::string bytes_to_hex(std::span<const uint8_t> bytes);
std::string bytes_to_hex(std::string_view bytes);

// "\x1b"
std::string hex_escape(char byte);

}  // namespace gatehouse
