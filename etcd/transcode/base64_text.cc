#include "etcd/transcode/base64_text.h"

#include <utility>

#include "common/codec/base64.h"

namespace gatehouse::transcode {
namespace {

using codec::Base64Alphabet;

bool decode(std::string_view text, Base64Alphabet alphabet, std::string& bytes) {
  Result<std::string> decoded = codec::base64_decode(text, alphabet);
  if (decoded.ok()) bytes = *std::move(decoded);
  return decoded.ok();
}

// RFC 4648 sections 4 and 5 differ in the last two.
std::string digits_of(Base64Alphabet alphabet) {
  return std::string("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789") +
         (alphabet == Base64Alphabet::kUrl ? "-_" : "+/");
}

}  // namespace

bool decode_base64_text(std::string_view text, std::string& bytes) {
  if (decode(text, Base64Alphabet::kStandard, bytes)) return true;  // what nearly all send

  std::string tidy(text);
  std::erase_if(tidy, [](char c) { return c == '\r' || c == '\n'; });
  const Base64Alphabet alphabet = tidy.find_first_of("-_") == std::string::npos
                                      ? Base64Alphabet::kStandard
                                      : Base64Alphabet::kUrl;
  const size_t size = tidy.find_last_not_of('=') + 1;
  const size_t idle_bits = size % 4 == 2 ? 15 : size % 4 == 3 ? 3 : 0;
  if (idle_bits != 0) {
    const std::string digits = digits_of(alphabet);
    const size_t last = digits.find(tidy[size - 1]);
    if (last == std::string::npos) return false;
    tidy[size - 1] = digits[last & ~idle_bits];
  }
  return decode(tidy, alphabet, bytes);
}

}  // namespace gatehouse::transcode
