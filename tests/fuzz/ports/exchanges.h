// The input of the port fuzzers: exchanges, separated by a line "--". Each has its own connection.
//
//   1POST /v3/kv/put            a letter for the encoding, the method and the target
//   accept: text/plain          any number of fields
//                               an empty line
//   {"key":"aw=="}              the body
//
//   1  HTTP/1.1 with Content-Length     2  HTTP/2
//   c  HTTP/1.1 in chunks               g  gRPC; the body is one message
//   any other letter: the remaining bytes are sent as they are
//
// Lengths and frames are computed here, so that a mutated body still reaches its parser.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace gatehouse::port_fuzzing {

inline constexpr std::string_view kSeparator = "\n--\n";

// The bytes that the client sends on each connection.
std::vector<std::string> encode_exchanges(std::string_view input);

}  // namespace gatehouse::port_fuzzing
