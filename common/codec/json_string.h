// Escapes text for JSON, byte for byte as etcd does in the corresponding output. To write whole
// documents, use json_writer.h. Pure; any thread.
#pragma once

#include <string>
#include <string_view>

namespace gatehouse::codec {

// Every style escapes quotes, backslashes and control characters, and writes \ufffd for each byte
// that is not valid UTF-8.
enum class JsonEscaping {
  kGo,       // Go's encoding/json: also escapes <, >, &, U+2028 and U+2029, and uses \b and \f
  kMinimal,  // the REST gateway: escapes nothing else
  kProto,    // Go's protobuf mapping: also escapes <, > and DEL, and uses \b and \f
  kLog,      // log lines: also escapes DEL
};

// Appends the escaped text without quotes.
void append_json_text(std::string& out, std::string_view text, JsonEscaping style);

// Appends the escaped text in quotes.
void append_json_string(std::string& out, std::string_view text,
                        JsonEscaping style = JsonEscaping::kGo);

}  // namespace gatehouse::codec
