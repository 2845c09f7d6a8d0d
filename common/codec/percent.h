// Percent-encoding, with upper-case digits. Pure; any thread.
#pragma once

#include <string>
#include <string_view>

namespace gatehouse::codec {

// Encodes all bytes except ASCII letters, digits and those in `plain`. By default, these are the
// unreserved characters of RFC 3986.
std::string percent_encode(std::string_view text, std::string_view plain = "-._~");

// For the grpc-message trailer, in which all printable ASCII characters but '%' are plain.
std::string percent_encode_message(std::string_view message);

// The position of the first '%' that is not followed by two hexadecimal digits, or npos.
size_t find_invalid_escape(std::string_view encoded);

// Never fails, as gRPC's specification asks: a '%' that is not followed by two hexadecimal digits is
// kept as it is.
std::string percent_decode_message(std::string_view encoded);

}  // namespace gatehouse::codec
