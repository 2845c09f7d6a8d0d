// The formats in which users pack files.
#pragma once

#include <cstddef>
#include <memory>
#include <string_view>

#include "common/codec/decompressor.h"

namespace gatehouse::codec {

inline constexpr size_t kArchiveHeadBytes = 512;

// "gzip", "zip", "tar" and so on for a file that starts with `head`; "" if it is not recognized.
std::string_view archive_format(std::string_view head);

// Null unless the format is "gzip" or "zstd".
std::unique_ptr<Decompressor> decompressor_for(std::string_view format);

}  // namespace gatehouse::codec
