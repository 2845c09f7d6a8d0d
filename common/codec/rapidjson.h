// RapidJSON's writer, configured identically for every source that uses it. Prefer json_writer.h.
#pragma once

#include "common/base/check.h"

#define RAPIDJSON_ASSERT(condition) CHECK(condition)

// RapidJSON 1.1 adds an offset to a null pointer to find out that an empty stack has no room. The
// sum is only compared, but clang's sanitizer reports it.
#ifdef __clang__
#pragma clang attribute push(__attribute__((no_sanitize("pointer-overflow"))), apply_to = function)
#endif
#include <rapidjson/stringbuffer.h>
#include <rapidjson/writer.h>
#ifdef __clang__
#pragma clang attribute pop
#endif
