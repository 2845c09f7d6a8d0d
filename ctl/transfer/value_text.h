// Keys and values for people to read. No result contains a control character. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/codec/json_writer.h"

namespace gatehouse::ctl {

// Whether the bytes are UTF-8 without control characters other than tabs and line breaks.
bool is_readable_text(std::string_view bytes);

// Writes text as the field `name`, and anything else as `name`_base64.
void write_bytes_field(codec::JsonWriter& json, const std::string& name, std::string_view bytes);

// "1 key", "4,012 keys"
std::string count_of(uint64_t count, const std::string& noun);

std::string lease_name(int64_t lease);
// "", " (lease A)" or " (lease A -> B)"
std::string describe_leases(int64_t before, int64_t after);

// One word for a POSIX shell. `bytes` contains no NUL.
std::string shell_word(std::string_view bytes);

size_t common_prefix_size(std::string_view a, std::string_view b);

// Whether the prefix cannot end in the middle of a name, as "/prod" does in "/prod-eu/".
bool ends_at_separator(std::string_view prefix);
// Whether `prefix` ends in the middle of a name in `key`, which starts with it.
bool continues_name(std::string_view prefix, std::string_view key);

// The quoted value, or a part of it that starts at `from`.
std::string value_excerpt(std::string_view value, bool hex, size_t from = 0);

// A summary, followed by the removed and added lines if the values are text of several lines.
std::vector<std::string> diff_values(std::string_view before, std::string_view after, bool hex);

}  // namespace gatehouse::ctl
