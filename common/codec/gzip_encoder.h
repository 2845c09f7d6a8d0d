// GzipEncoder: compresses one gzip member (RFC 1952) piece by piece.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

struct z_stream_s;

namespace gatehouse::codec {

class GzipEncoder {
 public:
  // What zlib allocates for an encoder.
  static constexpr size_t kStateBytes = size_t{262} * 1024;

  enum class Flush : uint8_t {
    kNone,
    kSync,    // the output so far can be decoded
    kFinish,  // this is the last input
  };

  GzipEncoder();
  ~GzipEncoder();

  // Returns the next output, which may be empty. `input` is shorter than 4 GiB.
  std::string encode(std::string_view input, Flush flush);

 private:
  const std::unique_ptr<z_stream_s> zlib_;
};

}  // namespace gatehouse::codec
