// The canonical encoding of a request: the one that every protobuf library decodes alike.
//
// Protobuf has many encodings of one message, and decoders disagree about the unusual ones. For
// etcd 3.6, a range_end that is present but empty means "all following keys", and a log entry with
// a field of the wrong wire type is fatal. Members and proxies therefore decode each request as
// etcd 3.7 does, and pass on only its canonical encoding. At every nesting level:
//
//   - fields are sorted by number, and varints are as short as possible;
//   - a singular field occurs once: the last value counts, and messages are merged;
//   - a oneof has its last member only;
//   - default values are omitted, except in a oneof or a repeated field;
//   - booleans are 1, enums have 32 bits, and repeated integers are packed;
//   - groups and fields of the wrong wire type are dropped.
//
// Pure; any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "etcd/canonical/schema.h"

namespace gatehouse::canonical {

// Nested messages and groups. Enough for the deepest Txn that the default --max-txn-ops allows.
inline constexpr int kMaxDepth = 300;

enum class Purpose : uint8_t {
  // Drops unknown fields, which a member of a later version might act on while we ignore them.
  // Strings must be UTF-8, or etcd 3.7 could not decode the log entry.
  kExecute,
  // Leaves both decisions to the member. Unknown fields follow the known ones.
  kForward,
};

enum class Form : uint8_t { kCanonical, kRewritten, kMalformed };

// Sets `rewritten` for kRewritten only; the other results allocate nothing. `rewritten` must not
// overlap `request`.
Form canonicalize(const Schema& schema, Purpose purpose, std::string_view request,
                  std::string& rewritten);

}  // namespace gatehouse::canonical
