#include "common/codec/gzip_encoder.h"

#define ZLIB_CONST
#include <zlib.h>

#include <array>

#include "common/base/check.h"

namespace gatehouse::codec {

GzipEncoder::GzipEncoder() : zlib_(std::make_unique<z_stream>()) {
  constexpr int kGzipWindow = MAX_WBITS + 16;
  CHECK(deflateInit2(zlib_.get(), Z_DEFAULT_COMPRESSION, Z_DEFLATED, kGzipWindow, /*memLevel=*/8,
                     Z_DEFAULT_STRATEGY) == Z_OK);
}

GzipEncoder::~GzipEncoder() { deflateEnd(zlib_.get()); }

std::string GzipEncoder::encode(std::string_view input, Flush flush) {
  constexpr std::array kModes{Z_NO_FLUSH, Z_SYNC_FLUSH, Z_FINISH};
  CHECK(input.size() <= UINT32_MAX);
  zlib_->next_in = reinterpret_cast<const Bytef*>(input.data());
  zlib_->avail_in = static_cast<uInt>(input.size());
  std::string output;
  std::array<char, size_t{32} * 1024> block;
  do {
    zlib_->next_out = reinterpret_cast<Bytef*>(block.data());
    zlib_->avail_out = block.size();
    CHECK(deflate(zlib_.get(), kModes[static_cast<size_t>(flush)]) != Z_STREAM_ERROR);
    output.append(block.data(), block.size() - zlib_->avail_out);
  } while (zlib_->avail_out == 0);
  return output;
}

}  // namespace gatehouse::codec
