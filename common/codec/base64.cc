#include "common/codec/base64.h"

#include <nettle/base64.h>

#ifdef __x86_64__
#include <immintrin.h>
#endif

#include <algorithm>
#include <cctype>

namespace gatehouse::codec {
namespace {

Status illegal_character(std::string_view text, Base64Alphabet alphabet) {
  const std::string_view signs = alphabet == Base64Alphabet::kStandard ? "+/" : "-_";
  const auto* const found = std::ranges::find_if(text, [&](char c) {
    return std::isalnum(static_cast<uint8_t>(c)) == 0 && signs.find(c) == std::string_view::npos;
  });
  return invalid_argument("base64: illegal character at offset " +
                          std::to_string(found - text.begin()));
}

// The leading groups of four digits, by Nettle's table: its own loop makes a call for each digit,
// which is 6 % of a put by REST. Returns how many groups.
size_t decode_whole_groups(const signed char* table, std::string_view text, uint8_t* out) {
  const auto* in = reinterpret_cast<const uint8_t*>(text.data());
  size_t groups = 0;
  for (; groups < text.size() / 4; ++groups, in += 4, out += 3) {
    const int bits = table[in[0]] << 18 | table[in[1]] << 12 | table[in[2]] << 6 | table[in[3]];
    if (bits < 0) break;  // what is no digit is negative in the table
    out[0] = static_cast<uint8_t>(bits >> 16);
    out[1] = static_cast<uint8_t>(bits >> 8);
    out[2] = static_cast<uint8_t>(bits);
  }
  return groups;
}

#ifdef __x86_64__
// Encodes leading blocks of 24 bytes, one group of three bytes per 32-bit lane. Returns the number
// of bytes encoded.
[[gnu::target("avx2")]] size_t encode_blocks_avx2(std::string_view bytes, char* out) {
  const __m256i big_endian_groups = _mm256_broadcastsi128_si256(
      _mm_setr_epi8(2, 1, 0, -1, 5, 4, 3, -1, 8, 7, 6, -1, 11, 10, 9, -1));
  // What to add to a digit's value: for 0-25, for 26-51, and for each of 52-63.
  constexpr char kDecimal = '0' - 52;
  const __m256i offsets = _mm256_broadcastsi128_si256(
      _mm_setr_epi8('A', 'a' - 26, kDecimal, kDecimal, kDecimal, kDecimal, kDecimal, kDecimal,
                    kDecimal, kDecimal, kDecimal, kDecimal, '+' - 62, '/' - 63, 0, 0));
  size_t done = 0;
  for (; done + 28 <= bytes.size(); done += 24, out += 32) {  // the loads read 4 bytes ahead
    const __m256i groups = _mm256_shuffle_epi8(
        _mm256_loadu2_m128i(reinterpret_cast<const __m128i_u*>(bytes.data() + done + 12),
                            reinterpret_cast<const __m128i_u*>(bytes.data() + done)),
        big_endian_groups);
    const __m256i digits = _mm256_srli_epi32(groups, 18) |
                           (_mm256_srli_epi32(groups, 4) & _mm256_set1_epi32(0x3f00)) |
                           (_mm256_slli_epi32(groups, 10) & _mm256_set1_epi32(0x3f0000)) |
                           (_mm256_slli_epi32(groups, 24) & _mm256_set1_epi32(0x3f000000));
    // A comparison yields -1 where it holds.
    const __m256i index = _mm256_sub_epi8(_mm256_subs_epu8(digits, _mm256_set1_epi8(51)),
                                          _mm256_cmpgt_epi8(digits, _mm256_set1_epi8(25)));
    _mm256_storeu_si256(reinterpret_cast<__m256i_u*>(out),
                        _mm256_add_epi8(digits, _mm256_shuffle_epi8(offsets, index)));
  }
  return done;
}
#endif

}  // namespace

void append_base64(std::string& out, std::string_view bytes) {
  const size_t before = out.size();
  out.resize(before + BASE64_ENCODE_RAW_LENGTH(bytes.size()));
  char* const text = out.data() + before;
  size_t done = 0;
#ifdef __x86_64__
  if (__builtin_cpu_supports("avx2")) done = encode_blocks_avx2(bytes, text);
#endif
  base64_encode_raw(text + done / 3 * 4, bytes.size() - done,
                    reinterpret_cast<const uint8_t*>(bytes.data()) + done);
}

std::string base64_encode(std::string_view bytes, Base64Alphabet alphabet, Base64Padding padding) {
  base64_encode_ctx state{};
  alphabet == Base64Alphabet::kStandard ? base64_encode_init(&state)
                                        : base64url_encode_init(&state);
  std::string text(BASE64_ENCODE_RAW_LENGTH(bytes.size()), '\0');
  const size_t written = base64_encode_update(&state, text.data(), bytes.size(),
                                              reinterpret_cast<const uint8_t*>(bytes.data()));
  base64_encode_final(&state, text.data() + written);
  while (padding == Base64Padding::kUnpadded && text.ends_with('=')) text.pop_back();
  return text;
}

Result<std::string> base64_decode(std::string_view text, Base64Alphabet alphabet) {
  if (text.ends_with('=')) {
    if (text.size() % 4 != 0) return invalid_argument("base64: incomplete padding");
    text.remove_suffix(text.ends_with("==") ? 2 : 1);
  }
  if (text.size() % 4 == 1) return invalid_argument("base64: truncated");

  base64_decode_ctx state{};
  alphabet == Base64Alphabet::kStandard ? base64_decode_init(&state)
                                        : base64url_decode_init(&state);
  std::string bytes(text.size() * 3 / 4, '\0');
  auto* const out = reinterpret_cast<uint8_t*>(bytes.data());
  const size_t groups = decode_whole_groups(state.table, text, out);
  const std::string_view rest = text.substr(4 * groups);
  const size_t expected = bytes.size() - 3 * groups;
  size_t written = expected;
  const int taken =
      base64_decode_update(&state, &written, out + 3 * groups, rest.size(), rest.data());
  // Nettle skips white space, which shows in the length.
  if (taken == 0 || written != expected) return illegal_character(text, alphabet);
  uint8_t unused = 0;
  if (text.size() % 4 != 0 && base64_decode_single(&state, &unused, '=') < 0) {
    return invalid_argument("base64: last bits are not zero");
  }
  return bytes;
}

}  // namespace gatehouse::codec
