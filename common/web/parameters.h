// Parsers for the values of query parameters and headers. Pure; any thread.
#pragma once

#include <string_view>
#include <vector>

#include "common/base/result.h"
#include "common/http/headers.h"

namespace gatehouse::web {

// A boolean parameter: true for "", "1" and "true", false for "0" and "false", in any case.
// Otherwise InvalidArgument, which names the parameter.
Result<bool> parse_flag(std::string_view name, std::string_view value);

// The non-empty, trimmed items of a comma-separated header, from all of its lines. They point into
// `headers`.
std::vector<std::string_view> header_items(const http::Headers& headers, std::string_view name);

// For a write that supports no preconditions: InvalidArgument if the request has one.
Status refuse_preconditions(const http::Headers& headers);

// For a write that takes no body: InvalidArgument unless it is blank, or the "{}" or "null" that
// JSON clients send in place of none.
Status refuse_body(std::string_view body);

}  // namespace gatehouse::web
