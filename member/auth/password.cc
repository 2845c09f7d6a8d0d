#include "member/auth/password.h"

#include <nettle/blowfish.h>
#include <nettle/memops.h>
#include <string.h>

#include <array>

#include "common/base/check.h"
#include "etcd/errors.h"

namespace gatehouse::auth {

namespace {

constexpr size_t kSaltBytes = 16;
constexpr size_t kHashBytes = 60;
constexpr size_t kSaltAt = 7;  // "$2a$10$"
constexpr size_t kSaltEnds = 29;
constexpr std::string_view kLetters =
    "./ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";

using Hash = std::array<uint8_t, 64>;

// What bcrypt makes of a password before all else: its bytes and a NUL, over and over, 72 in all.
// Given like that, NULs within it count as they do in Go, and the library need not know where it
// ends.
std::string key_of(std::string_view password) {
  std::string key;
  while (key.size() < kMaxPasswordBytes) {
    key += password;
    key += '\0';
  }
  key.resize(kMaxPasswordBytes);
  return key;
}

bool compute(std::string_view password, uint32_t cost, const uint8_t* salt, Hash& out) {
  // "2b" names the algorithm without the detours that "2a" has for hashes of a faulty library.
  static constexpr uint8_t kScheme[] = "$2b$";
  const std::string key = key_of(password);
  return blowfish_bcrypt_hash(out.data(), key.size(), reinterpret_cast<const uint8_t*>(key.data()),
                              sizeof(kScheme) - 1, kScheme, static_cast<int>(cost), salt) == 1;
}

// The salt's 22 letters: bcrypt's own alphabet, six bits each, the first bits first.
bool read_salt(std::string_view letters, std::array<uint8_t, kSaltBytes>& salt) {
  uint32_t bits = 0;
  int count = 0;
  size_t next = 0;
  for (const char letter : letters) {
    const size_t value = kLetters.find(letter);
    if (value == std::string_view::npos) return false;
    bits = (bits << 6) | static_cast<uint32_t>(value);
    count += 6;
    if (count < 8 || next == salt.size()) continue;
    count -= 8;
    salt[next++] = static_cast<uint8_t>(bits >> count);
  }
  return next == salt.size();
}

}  // namespace

Result<std::string> hash_password(std::string_view password, uint32_t cost, std::string_view salt) {
  CHECK(cost >= 4 && cost <= 31 && salt.size() == kSaltBytes);
  if (password.size() > kMaxPasswordBytes) return etcd::errors::kPasswordTooLong.status();
  Hash hash;
  CHECK(compute(password, cost, reinterpret_cast<const uint8_t*>(salt.data()), hash));
  std::string text(reinterpret_cast<const char*>(hash.data()), kHashBytes);
  text[2] = 'a';  // as Go writes it
  return text;
}

std::string hash_of_nothing(uint32_t cost) {
  CHECK(cost >= 4 && cost <= 31);
  std::string text = "$2a$";
  text += static_cast<char>('0' + cost / 10);
  text += static_cast<char>('0' + cost % 10);
  text += '$';
  return text.append(kHashBytes - text.size(), '.');
}

bool password_matches(std::string_view password, std::string_view hash) {
  // "$2$10$…", of the oldest, has no minor letter; whatever letter there is says nothing.
  if (!hash.starts_with("$2")) return false;
  std::string whole(hash);
  if (hash.size() > 2 && hash[2] == '$') whole.insert(2, 1, 'a');
  if (whole.size() < kHashBytes || whole[3] != '$' || whole[6] != '$') return false;
  const auto digit = [&](size_t at) { return whole[at] >= '0' && whole[at] <= '9'; };
  if (!digit(4) || !digit(5)) return false;
  const uint32_t cost = static_cast<uint32_t>((whole[4] - '0') * 10 + (whole[5] - '0'));
  std::array<uint8_t, kSaltBytes> salt;
  if (cost < 4 || cost > 31 ||
      !read_salt(std::string_view(whole).substr(kSaltAt, kSaltEnds - kSaltAt), salt)) {
    return false;
  }
  Hash made;
  return compute(password, cost, salt.data(), made) &&
         memeql_sec(made.data() + kSaltEnds, whole.data() + kSaltEnds, kHashBytes - kSaltEnds) != 0;
}

void wipe(std::string& secret) {
  explicit_bzero(secret.data(), secret.size());
  secret.clear();
}

}  // namespace gatehouse::auth
