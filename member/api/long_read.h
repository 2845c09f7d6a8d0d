// Reads that take longer than an event loop can be without: others wait for it, and on the
// replica's the other members do. They are done in the background.
#pragma once

#include <cstdint>

#include "member/api/context.h"
#include "member/mvcc/store.h"

namespace gatehouse::api {

// Of a read that looks at so many keys: more than apply::kManyKeys, or fewer of so much value that
// they come to kManyBytes, if they are like the others.
inline constexpr uint64_t kManyBytes = 32 << 20;
inline constexpr int64_t kFewKeys = 16;  // cannot be long, whatever is in them
bool takes_long(const Context& context, const mvcc::View& view, int64_t keys);

// The database's size per key, including history.
uint64_t usual_key_bytes(const Context& context, const mvcc::View& view);

}  // namespace gatehouse::api
