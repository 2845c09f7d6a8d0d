// Base64 as Go's gateway reads it.
#pragma once

#include <string>
#include <string_view>

namespace gatehouse::transcode {

// Either alphabet, padded or not; line ends, which line-wrapping encoders leave, are ignored, and
// so are bits of the last digit that belong to no byte. False: it is none.
bool decode_base64_text(std::string_view text, std::string& bytes);

}  // namespace gatehouse::transcode
