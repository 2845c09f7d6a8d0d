// Decompressor: decodes a gzip or zstd file piece by piece, including concatenated ones. It needs
// memory only for the format's window, at most 128 MiB for zstd. One thread.
#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include "common/base/result.h"

namespace gatehouse::codec {

class Decompressor {
 public:
  using Sink = std::function<Status(std::string_view bytes)>;

  static std::unique_ptr<Decompressor> gzip();
  virtual ~Decompressor() = default;

  // Returns the sink's error, or DataLoss. Must not be called again after an error.
  Status feed(std::string_view input, const Sink& sink);
  // False if the input so far is truncated.
  bool complete() const { return complete_; }

 protected:
  struct Step {
    size_t consumed = 0;
    size_t produced = 0;
    bool end_of_frame = false;
  };

 private:
  class Gzip;

  virtual Result<Step> step(std::string_view input, std::string& output) = 0;

  bool complete_ = false;
};

}  // namespace gatehouse::codec
