// Small knowledge about fields and statuses that both versions share.
#pragma once

#include <string_view>

namespace gatehouse::http {

// A field name or a method (RFC 9110 section 5.6.2).
bool is_token(std::string_view text);

// Fields about one HTTP/1 connection: ours to write there, out of place in HTTP/2 (RFC 9113 section
// 8.2.2). `name` is in lower case.
bool is_connection_specific(std::string_view name);

// The authority within a URL ("https://host:port/"), or all of what is none.
std::string_view authority_of(std::string_view text);

// "Not Found" for 404; "" where there is no phrase we know.
std::string_view reason_phrase(int status);

}  // namespace gatehouse::http
