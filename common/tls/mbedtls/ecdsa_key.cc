#include "common/tls/ecdsa_key.h"

#include <mbedtls/ecdsa.h>

#include "common/tls/error_text.h"
#include "common/tls/mbedtls_compat.h"
#include "common/tls/octets.h"

namespace gatehouse::tls {
namespace {

class MbedEcdsaKey final : public EcdsaKey {
 public:
  explicit MbedEcdsaKey(mbedtls_pk_context& parsed)
      : key_(mbedtls_pk_ec(parsed)), size_(mbedtls_pk_get_len(&parsed)) {}

  Result<std::string> sign(std::string_view hash) const override {
    Number r;
    Number s;
    std::string out(2 * size_, '\0');
    auto* const to = reinterpret_cast<unsigned char*>(out.data());
    int error = with_ec_parts(key_, [&](auto* group, auto* secret, auto* /*point*/) {
      return mbedtls_ecdsa_sign(group, r.get(), s.get(), secret, octets(hash), hash.size(),
                                system_random, nullptr);
    });
    if (error == 0) error = mbedtls_mpi_write_binary(r.get(), to, size_);
    if (error == 0) error = mbedtls_mpi_write_binary(s.get(), to + size_, size_);
    if (error != 0) return invalid_argument("the key cannot sign: " + error_text(error));
    return out;
  }

  bool verify(std::string_view hash, std::string_view signature) const override {
    Number r;
    Number s;
    return signature.size() == 2 * size_ &&
           mbedtls_mpi_read_binary(r.get(), octets(signature), size_) == 0 &&
           mbedtls_mpi_read_binary(s.get(), octets(signature) + size_, size_) == 0 &&
           with_ec_parts(key_, [&](auto* group, auto* /*secret*/, auto* point) {
             return mbedtls_ecdsa_verify(group, octets(hash), hash.size(), point, r.get(), s.get());
           }) == 0;
  }

 private:
  using Number = Owned<mbedtls_mpi, mbedtls_mpi_init, mbedtls_mpi_free>;

  mbedtls_ecp_keypair* const key_;
  const size_t size_;
};

}  // namespace

Result<std::unique_ptr<EcdsaKey>> EcdsaKey::create(mbedtls_pk_context& parsed, Kind /*kind*/) {
  std::unique_ptr<EcdsaKey> key = std::make_unique<MbedEcdsaKey>(parsed);
  // The library fills a table of the curve at its first use, which only one thread may do.
  const std::string one = std::string(mbedtls_pk_get_len(&parsed) - 1, '\0') + '\1';
  static_cast<void>(key->verify("any hash", one + one));
  return key;
}

}  // namespace gatehouse::tls
