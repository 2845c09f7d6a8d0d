// SHA-256 (FIPS 180-4), fed in pieces: the end of a snapshot stream carries one over all of it.
// One thread at a time.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

struct sha256_ctx;

namespace gatehouse::codec {

class Sha256 {
 public:
  static constexpr size_t kDigestBytes = 32;
  using Digest = std::array<uint8_t, kDigestBytes>;

  Sha256();

  void update(std::string_view bytes);
  // Of everything so far. Afterwards only destruction or assignment.
  Digest finish();

 private:
  struct Free {
    void operator()(sha256_ctx* context) const;
  };
  std::unique_ptr<sha256_ctx, Free> context_;
};

inline Sha256::Digest sha256(std::string_view bytes) {
  Sha256 hash;
  hash.update(bytes);
  return hash.finish();
}

}  // namespace gatehouse::codec
