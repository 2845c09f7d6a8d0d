#include "common/codec/archive_format.h"

#include <zstd.h>

namespace gatehouse::codec {
namespace {

class Zstd final : public Decompressor {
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

}  // namespace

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

std::unique_ptr<Decompressor> decompressor_for(std::string_view format) {
  if (format == "gzip") return Decompressor::gzip();
  if (format == "zstd") return std::make_unique<Zstd>();
  return nullptr;
}

}  // namespace gatehouse::codec
