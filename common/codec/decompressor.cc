#include "common/codec/decompressor.h"

#define ZLIB_CONST
#include <zlib.h>
#include <zstd.h>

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

class Decompressor::Zstd final : public Decompressor {
 public:
  Zstd() { CHECK(context_ != nullptr); }
  ~Zstd() override { ZSTD_freeDCtx(context_); }

 private:
  Result<Step> step(std::string_view input, std::string& output) override {
    ZSTD_inBuffer in{input.data(), input.size(), 0};
    ZSTD_outBuffer out{output.data(), output.size(), 0};
    const size_t code = ZSTD_decompressStream(context_, &out, &in);
    if (ZSTD_isError(code) != 0) return Status(StatusCode::kDataLoss, ZSTD_getErrorName(code));
    return Step{in.pos, out.pos, code == 0};
  }

  ZSTD_DCtx* const context_ = ZSTD_createDCtx();
};

std::string_view archive_format(std::string_view head) {
  struct Signature {
    std::string_view format;
    std::string_view magic;
    size_t offset = 0;
  };
  static constexpr Signature kSignatures[] = {
      {"tar", "ustar", 257},       {"gzip", "\x1f\x8b"}, {"zstd", "\x28\xb5\x2f\xfd"},
      {"zstd", "\x2a\x4d\x18", 1},  // a skippable frame, with which pzstd starts
      {"zip", "PK\x03\x04"},       {"xz", "\3757zXZ"},   {"bzip2", "BZh"},
      {"lz4", "\x04\x22\x4d\x18"}, {"7z", "7z\xbc\xaf"}, {"rar", "Rar!"},
  };
  for (const Signature& each : kSignatures) {
    if (head.size() > each.offset && head.substr(each.offset).starts_with(each.magic))
      return each.format;
  }
  return "";
}

std::unique_ptr<Decompressor> Decompressor::create(std::string_view format) {
  if (format == "gzip") return std::make_unique<Gzip>();
  if (format == "zstd") return std::make_unique<Zstd>();
  return nullptr;
}

Status Decompressor::feed(std::string_view input, const Sink& sink) {
  constexpr size_t kStepBytes = size_t{128} << 10;
  std::string output(kStepBytes, '\0');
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
