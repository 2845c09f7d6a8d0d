#include "common/tls/ecdsa_key.h"

#include <openssl/ec.h>

#include <array>
#include <utility>

#include "common/tls/error_text.h"
#include "common/tls/octets.h"
#include "common/tls/openssl/objects.h"

namespace gatehouse::tls {
namespace {

// Has room for a key or a signature of P-521, the largest curve.
using EcdsaDer = std::array<unsigned char, 512>;

class OpenSslEcdsaKey final : public EcdsaKey {
 public:
  OpenSslEcdsaKey(OwnedKey key, size_t size) : key_(std::move(key)), size_(size) {}

  Result<std::string> sign(std::string_view hash) const override {
    ERR_clear_error();
    const Operation operation(EVP_PKEY_CTX_new(key_.get(), nullptr));
    EcdsaDer der{};
    size_t der_size = der.size();
    Numbers numbers;
    if (operation && EVP_PKEY_sign_init(operation.get()) == 1 &&
        EVP_PKEY_sign(operation.get(), der.data(), &der_size, octets(hash), hash.size()) == 1) {
      const unsigned char* from = der.data();
      numbers.reset(d2i_ECDSA_SIG(nullptr, &from, static_cast<long>(der_size)));
    }
    std::string out(2 * size_, '\0');
    auto* const to = reinterpret_cast<unsigned char*>(out.data());
    const int size = static_cast<int>(size_);
    if (!numbers || BN_bn2binpad(ECDSA_SIG_get0_r(numbers.get()), to, size) != size ||
        BN_bn2binpad(ECDSA_SIG_get0_s(numbers.get()), to + size, size) != size) {
      return invalid_argument("the key cannot sign: " + library_error());
    }
    return out;
  }

  bool verify(std::string_view hash, std::string_view signature) const override {
    if (signature.size() != 2 * size_) return false;
    const int size = static_cast<int>(size_);
    Handle<BIGNUM, BN_free> r(BN_bin2bn(octets(signature), size, nullptr));
    Handle<BIGNUM, BN_free> s(BN_bin2bn(octets(signature) + size, size, nullptr));
    const Numbers numbers(ECDSA_SIG_new());
    const Operation operation(EVP_PKEY_CTX_new(key_.get(), nullptr));
    if (!r || !s || !numbers || !operation) return false;
    ECDSA_SIG_set0(numbers.get(), r.release(), s.release());
    EcdsaDer der{};
    unsigned char* end = der.data();
    return i2d_ECDSA_SIG(numbers.get(), &end) > 0 && EVP_PKEY_verify_init(operation.get()) == 1 &&
           EVP_PKEY_verify(operation.get(), der.data(), static_cast<size_t>(end - der.data()),
                           octets(hash), hash.size()) == 1;
  }

 private:
  using Numbers = Handle<ECDSA_SIG, ECDSA_SIG_free>;
  using Operation = Handle<EVP_PKEY_CTX, EVP_PKEY_CTX_free>;

  const OwnedKey key_;
  const size_t size_;
};

}  // namespace

Result<std::unique_ptr<EcdsaKey>> EcdsaKey::create(mbedtls_pk_context& parsed, Kind kind) {
  EcdsaDer der{};
  const auto encode =
      kind == Kind::kPrivate ? mbedtls_pk_write_key_der : mbedtls_pk_write_pubkey_der;
  const int size = encode(&parsed, der.data(), der.size());
  if (size < 0) return invalid_argument(error_text(size));
  const unsigned char* from = der.data() + der.size() - size;  // mbed TLS writes backwards
  ERR_clear_error();
  OwnedKey key(kind == Kind::kPrivate ? d2i_PrivateKey(EVP_PKEY_EC, nullptr, &from, size)
                                      : d2i_PUBKEY(nullptr, &from, size));
  OPENSSL_cleanse(der.data(), der.size());
  if (!key) return invalid_argument("OpenSSL cannot use the key: " + library_error());
  return std::unique_ptr<EcdsaKey>(
      std::make_unique<OpenSslEcdsaKey>(std::move(key), mbedtls_pk_get_len(&parsed)));
}

}  // namespace gatehouse::tls
