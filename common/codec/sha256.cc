#include "common/codec/sha256.h"

// Nettle's, because it uses the processor's instructions for it and that of mbed TLS 2.28 does not.
#include <nettle/sha2.h>

namespace gatehouse::codec {

Sha256::Sha256() : context_(new sha256_ctx) { sha256_init(context_.get()); }

void Sha256::Free::operator()(sha256_ctx* context) const { delete context; }

void Sha256::update(std::string_view bytes) {
  if (bytes.empty()) return;
  sha256_update(context_.get(), bytes.size(), reinterpret_cast<const uint8_t*>(bytes.data()));
}

Sha256::Digest Sha256::finish() {
  Digest digest;
  sha256_digest(context_.get(), digest.size(), digest.data());
  return digest;
}

}  // namespace gatehouse::codec
