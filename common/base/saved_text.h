// The contents of text files, as editors and shells save them. Pure; any thread.
#pragma once

#include <string>
#include <string_view>

#include "common/base/result.h"

namespace gatehouse {

// Removes a byte-order mark, and converts UTF-16, which ">" writes in Windows PowerShell, to UTF-8.
// As in YAML, UTF-16 begins with its mark or with an ASCII character. Other bytes stay as they are.
// InvalidArgument if the UTF-16 is malformed or the text has a zero, as UTF-32 does.
Result<std::string> decode_saved_text(std::string_view bytes);

// Replaces CRLF and CR with LF.
std::string with_unix_line_ends(std::string_view text);

}  // namespace gatehouse
