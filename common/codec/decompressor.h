// Decompressor: decodes a gzip or zstd file piece by piece, including concatenated ones. It needs
// memory only for the format's window, at most 128 MiB for zstd. One thread.
#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include "common/base/result.h"

namespace gatehouse::codec {

inline constexpr size_t kArchiveHeadBytes = 512;

// "gzip", "zip", "tar" and so on for a file that starts with `head`; "" if it is not recognized.
std::string_view archive_format(std::string_view head);

class Decompressor {
 public:
  using Sink = std::function<Status(std::string_view bytes)>;

  // Null unless the format is "gzip" or "zstd".
  static std::unique_ptr<Decompressor> create(std::string_view format);
  virtual ~Decompressor() = default;

  // Returns the sink's error, or DataLoss. Must not be called again after an error.
  Status feed(std::string_view input, const Sink& sink);
  // False if the input so far is truncated.
  bool complete() const { return complete_; }

 private:
  struct Step {
    size_t consumed = 0;
    size_t produced = 0;
    bool end_of_frame = false;
  };
  class Gzip;
  class Zstd;

  virtual Result<Step> step(std::string_view input, std::string& output) = 0;

  bool complete_ = false;
};

}  // namespace gatehouse::codec
