#include "common/tls/traffic_secrets.h"

#include <mbedtls/hkdf.h>

#include "common/base/check.h"
#include "common/codec/fixed.h"
#include "common/tls/files.h"
#include "common/tls/octets.h"

namespace gatehouse::tls {
namespace {

constexpr size_t kAes128KeyBytes = 16;
constexpr size_t kAes256KeyBytes = 32;
constexpr size_t kTls12IvBytes = 4;
constexpr size_t kTls13IvBytes = 12;
constexpr size_t kSha256Bytes = 32;

size_t gcm_key_bytes(std::string_view suite) {
  if (suite.find("_AES_128_GCM_") != std::string_view::npos) return kAes128KeyBytes;
  return suite.find("_AES_256_GCM_") != std::string_view::npos ? kAes256KeyBytes : 0;
}

// HKDF-Expand-Label of RFC 8446 section 7.1, with no context. A secret is as long as its hash.
std::string expand_label(std::string_view secret, std::string_view label, size_t size) {
  std::string info;
  codec::append_big_endian(info, static_cast<uint16_t>(size));
  info += static_cast<char>(label.size());
  info += label;
  info += '\0';
  const mbedtls_md_info_t* const hash = mbedtls_md_info_from_type(
      secret.size() == kSha256Bytes ? MBEDTLS_MD_SHA256 : MBEDTLS_MD_SHA384);
  std::string expanded(size, '\0');
  CHECK(mbedtls_hkdf_expand(hash, octets(secret), secret.size(), octets(info), info.size(),
                            writable_octets(expanded.data()), size) == 0);
  return expanded;
}

// RFC 8446 section 7.3.
std::unique_ptr<RecordCipher> tls13_cipher(std::string_view secret, size_t key_bytes) {
  std::string key = expand_label(secret, "tls13 key", key_bytes);
  auto cipher =
      std::make_unique<RecordCipher>(key, expand_label(secret, "tls13 iv", kTls13IvBytes));
  wipe(key);
  return cipher;
}

// RFC 5246 section 6.3: the client's key, the server's, the client's IV, the server's.
std::unique_ptr<RecordCipher> tls12_cipher(std::string_view block, size_t key_bytes, size_t side) {
  return std::make_unique<RecordCipher>(
      block.substr(side * key_bytes, key_bytes),
      block.substr(2 * key_bytes + side * kTls12IvBytes, kTls12IvBytes));
}

}  // namespace

// The suite is not known here, but a shorter block is the beginning of a longer one.
void TrafficSecrets::on_master_secret(std::string_view secret, std::string_view client_random,
                                      std::string_view server_random, mbedtls_tls_prf_types prf) {
  const std::string seed = std::string(server_random).append(client_random);
  key_block_.resize(2 * (kAes256KeyBytes + kTls12IvBytes));
  CHECK(mbedtls_ssl_tls_prf(prf, octets(secret), secret.size(), "key expansion", octets(seed),
                            seed.size(), writable_octets(key_block_.data()),
                            key_block_.size()) == 0);
}

void TrafficSecrets::on_application_secret(bool of_client, std::string_view secret) {
  (of_client ? client_ : server_) = secret;
}

TrafficSecrets::Ciphers TrafficSecrets::take_ciphers(std::string_view suite) {
  Ciphers ciphers;
  const size_t key_bytes = gcm_key_bytes(suite);
  if (key_bytes != 0 && !key_block_.empty()) {
    ciphers = {tls12_cipher(key_block_, key_bytes, 0), tls12_cipher(key_block_, key_bytes, 1)};
  } else if (key_bytes != 0 && !client_.empty() && !server_.empty()) {
    ciphers = {tls13_cipher(client_, key_bytes), tls13_cipher(server_, key_bytes)};
  }
  forget();
  return ciphers;
}

void TrafficSecrets::forget() {
  for (std::string* secret : {&key_block_, &client_, &server_}) wipe(*secret);
}

}  // namespace gatehouse::tls
