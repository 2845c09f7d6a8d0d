#include "common/rpc/gzip.h"

#include <memory>

#include "common/codec/decompressor.h"
#include "common/codec/gzip_encoder.h"

namespace gatehouse::rpc {

std::string gzip_compress(std::string_view bytes) {
  return codec::GzipEncoder().encode(bytes, codec::GzipEncoder::Flush::kFinish);
}

Result<std::string> gzip_decompress(std::string_view bytes, size_t max_bytes) {
  const std::unique_ptr<codec::Decompressor> gzip = codec::Decompressor::gzip();
  std::string message;
  const Status status = gzip->feed(bytes, [&](std::string_view piece) {
    if (piece.size() > max_bytes - message.size()) {
      return resource_exhausted("grpc: received message after decompression larger than max " +
                                std::to_string(max_bytes));
    }
    message += piece;
    return Status();
  });
  if (status.code() == StatusCode::kResourceExhausted) return status;
  if (status.ok() && gzip->complete()) return message;
  return internal_error("grpc: failed to decompress the received message: " +
                        (status.ok() ? "unexpected EOF" : status.message()));
}

}  // namespace gatehouse::rpc
