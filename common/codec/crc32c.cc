#include "common/codec/crc32c.h"

#include <array>
#include <cstddef>
#include <cstring>

#include "common/codec/fixed.h"

#if defined(__x86_64__)
#include <nmmintrin.h>
#elif defined(__aarch64__) && !defined(__clang__)  // clang 14 hides the intrinsics without -march
#include <arm_acle.h>
#include <sys/auxv.h>
#endif

namespace gatehouse::codec {
namespace {

constexpr uint32_t kPolynomial = 0x82F63B78;
constexpr size_t kSlices = 8;

// kTables[0] advances the checksum by one byte; kTables[n] by that byte and n zero bytes after it.
constexpr std::array<std::array<uint32_t, 256>, kSlices> make_tables() {
  std::array<std::array<uint32_t, 256>, kSlices> tables{};
  for (uint32_t byte = 0; byte < 256; ++byte) {
    uint32_t crc = byte;
    for (int bit = 0; bit < 8; ++bit) crc = crc >> 1 ^ (crc & 1 ? kPolynomial : 0);
    tables[0][byte] = crc;
  }
  for (size_t slice = 1; slice < kSlices; ++slice) {
    for (uint32_t byte = 0; byte < 256; ++byte) {
      const uint32_t crc = tables[slice - 1][byte];
      tables[slice][byte] = crc >> 8 ^ tables[0][crc & 0xFF];
    }
  }
  return tables;
}

constexpr auto kTables = make_tables();

#if defined(__x86_64__)
// The instruction takes three cycles and can start once per cycle, so inputs are processed as three
// interleaved stripes. Six long ones fill a database page but for 16 bytes; short ones suit
// records.
constexpr size_t kLongStripeBytes = 680;
constexpr size_t kShortStripeBytes = 80;

// Entry [n][b] advances the state `b << 8 * n` over a stripe of zeros.
constexpr std::array<std::array<uint32_t, 256>, 4> make_stripe_tables(size_t stripe_bytes) {
  std::array<std::array<uint32_t, 256>, 4> tables{};
  for (uint32_t bit = 0; bit < 32; ++bit) {
    uint32_t crc = 1U << bit;
    for (size_t i = 0; i < stripe_bytes; ++i) crc = crc >> 8 ^ kTables[0][crc & 0xFF];
    const uint32_t high = 1U << bit % 8;
    for (uint32_t low = 0; low < high; ++low)
      tables[bit / 8][high | low] = tables[bit / 8][low] ^ crc;
  }
  return tables;
}

template <size_t kStripeBytes>
uint64_t skip_stripe(uint64_t crc) {
  static constexpr auto kStripeTables = make_stripe_tables(kStripeBytes);
  return kStripeTables[0][crc & 0xFF] ^ kStripeTables[1][crc >> 8 & 0xFF] ^
         kStripeTables[2][crc >> 16 & 0xFF] ^ kStripeTables[3][crc >> 24 & 0xFF];
}

uint64_t crc_word_at(const char* at) {
  uint64_t word;
  std::memcpy(&word, at, 8);
  return word;
}

template <size_t kStripeBytes>
__attribute__((target("sse4.2"))) uint64_t consume_stripes(uint64_t crc, const char*& at,
                                                           size_t& left) {
  for (; left >= 3 * kStripeBytes; at += 3 * kStripeBytes, left -= 3 * kStripeBytes) {
    uint64_t second = 0;
    uint64_t third = 0;
#pragma GCC unroll 10
    for (size_t i = 0; i < kStripeBytes; i += 8) {
      crc = _mm_crc32_u64(crc, crc_word_at(at + i));
      second = _mm_crc32_u64(second, crc_word_at(at + kStripeBytes + i));
      third = _mm_crc32_u64(third, crc_word_at(at + 2 * kStripeBytes + i));
    }
    crc = skip_stripe<kStripeBytes>(skip_stripe<kStripeBytes>(crc) ^ second) ^ third;
  }
  return crc;
}

__attribute__((target("sse4.2"))) uint32_t crc32c_by_instruction(std::string_view bytes,
                                                                 uint32_t previous) {
  const char* at = bytes.data();
  size_t left = bytes.size();
  uint64_t crc = consume_stripes<kLongStripeBytes>(~previous, at, left);
  crc = consume_stripes<kShortStripeBytes>(crc, at, left);
  for (; left >= 8; at += 8, left -= 8) crc = _mm_crc32_u64(crc, crc_word_at(at));
  uint32_t tail = static_cast<uint32_t>(crc);
  for (; left > 0; ++at, --left) tail = _mm_crc32_u8(tail, static_cast<uint8_t>(*at));
  return ~tail;
}
#elif defined(HWCAP_CRC32)
__attribute__((target("+crc"))) uint32_t crc32c_by_instruction(std::string_view bytes,
                                                               uint32_t previous) {
  uint32_t crc = ~previous;
  for (; bytes.size() >= 8; bytes.remove_prefix(8)) {
    crc = __crc32cd(crc, load_little_endian<uint64_t>(bytes.data()));
  }
  for (const char byte : bytes) crc = __crc32cb(crc, static_cast<uint8_t>(byte));
  return ~crc;
}
#endif

using Implementation = uint32_t (*)(std::string_view, uint32_t);

Implementation choose_implementation() {
#if defined(__x86_64__)
  if (__builtin_cpu_supports("sse4.2")) return crc32c_by_instruction;
#elif defined(HWCAP_CRC32)
  if ((getauxval(AT_HWCAP) & HWCAP_CRC32) != 0) return crc32c_by_instruction;
#endif
  return crc32c_by_table;
}

}  // namespace

uint32_t crc32c_by_table(std::string_view bytes, uint32_t previous) {
  uint32_t crc = ~previous;
  const char* at = bytes.data();
  size_t left = bytes.size();
  for (; left >= 8; at += 8, left -= 8) {
    const uint64_t word = load_little_endian<uint64_t>(at) ^ crc;
    crc = 0;
    for (size_t i = 0; i < 8; ++i) crc ^= kTables[7 - i][word >> (8 * i) & 0xFF];
  }
  for (; left > 0; ++at, --left) {
    crc = crc >> 8 ^ kTables[0][(crc ^ static_cast<uint8_t>(*at)) & 0xFF];
  }
  return ~crc;
}

uint32_t crc32c(std::string_view bytes, uint32_t previous) {
  static const Implementation implementation = choose_implementation();
  return implementation(bytes, previous);
}

}  // namespace gatehouse::codec
