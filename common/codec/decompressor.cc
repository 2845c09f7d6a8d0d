#include "common/codec/decompressor.h"

#define ZLIB_CONST
#include <zlib.h>

#include <algorithm>

namespace gatehouse::codec {

class Decompressor::Gzip final : public Decompressor {
 public:
  Gzip() { CHECK(inflateInit2(&zlib_, MAX_WBITS + 16) == Z_OK); }  // 16 selects the gzip wrapper
  ~Gzip() override { inflateEnd(&zlib_); }

 private:
  Result<Step> step(std::string_view input, std::string& output) override {
    zlib_.next_in = reinterpret_cast<const Bytef*>(input.data());
    zlib_.avail_in = static_cast<uInt>(input.size());
    zlib_.next_out = reinterpret_cast<Bytef*>(output.data());
    zlib_.avail_out = static_cast<uInt>(output.size());
    const int code = inflate(&zlib_, Z_NO_FLUSH);
    if (code != Z_OK && code != Z_STREAM_END && code != Z_BUF_ERROR) {
      return Status(StatusCode::kDataLoss, zlib_.msg != nullptr ? zlib_.msg : zError(code));
    }
    if (code == Z_STREAM_END) inflateReset(&zlib_);
    return Step{input.size() - zlib_.avail_in, output.size() - zlib_.avail_out,
                code == Z_STREAM_END};
  }

  z_stream zlib_{};
};

std::unique_ptr<Decompressor> Decompressor::gzip() { return std::make_unique<Gzip>(); }

Status Decompressor::feed(std::string_view input, const Sink& sink) {
  constexpr size_t kStepBytes = size_t{128} << 10;
  constexpr size_t kMinStepBytes = size_t{4} << 10;
  std::string output(std::clamp(4 * input.size(), kMinStepBytes, kStepBytes), '\0');
  bool has_output = false;
  while (true) {
    // Tapes and block copies pad a file with zeros.
    if (complete_) input.remove_prefix(std::min(input.size(), input.find_first_not_of('\0')));
    if (input.empty() && !has_output) return {};
    const Result<Step> done = step(input.substr(0, kStepBytes), output);
    GATEHOUSE_RETURN_IF_ERROR(done.status());
    input.remove_prefix(done->consumed);
    complete_ = done->end_of_frame;
    has_output = !complete_ && done->produced == output.size();
    if (done->produced > 0) GATEHOUSE_RETURN_IF_ERROR(sink({output.data(), done->produced}));
  }
}

}  // namespace gatehouse::codec
