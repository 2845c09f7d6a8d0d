// ECDSA differs by engine, and the members of one cluster may have either.
#include "common/tls/web_signature.h"

#include <gtest/gtest.h>
#include <mbedtls/ecdsa.h>

#include <array>
#include <memory>
#include <ostream>
#include <string>
#include <thread>

#include "common/tls/mbedtls_compat.h"
#include "common/tls/octets.h"
#include "tests/common/tls/test_certificates.h"

namespace gatehouse::tls {
namespace {

struct Curve {
  const char* algorithm;
  mbedtls_ecp_group_id id;
  mbedtls_md_type_t digest;
};

std::ostream& operator<<(std::ostream& out, const Curve& curve) {
  return out << mbedtls_ecp_curve_info_from_grp_id(curve.id)->name;
}

// Compares the linked engine with direct calls of mbed TLS, which releases up to 0.4.0 made.
class EcdsaTest : public ::testing::TestWithParam<Curve> {
 protected:
  using Number = Owned<mbedtls_mpi, mbedtls_mpi_init, mbedtls_mpi_free>;

  void SetUp() override {
    ASSERT_EQ(mbedtls_pk_setup(key_.get(), mbedtls_pk_info_from_type(MBEDTLS_PK_ECKEY)), 0);
    ASSERT_EQ(mbedtls_ecp_gen_key(GetParam().id, pair(), system_random, nullptr), 0);
    size_ = mbedtls_pk_get_len(key_.get());
    std::string pem(1024, '\0');
    ASSERT_EQ(mbedtls_pk_write_key_pem(key_.get(), writable(pem), pem.size()), 0);
    private_file_ = files_.write("private", pem.substr(0, pem.find('\0')));
    ASSERT_EQ(mbedtls_pk_write_pubkey_pem(key_.get(), writable(pem), pem.size()), 0);
    const std::string public_file = files_.write("public", pem.substr(0, pem.find('\0')));
    signer_ = *WebSignature::open(GetParam().algorithm, "", private_file_);
    verifier_ = *WebSignature::open(GetParam().algorithm, public_file, "");
    const mbedtls_md_info_t* const digest = mbedtls_md_info_from_type(GetParam().digest);
    hash_.resize(mbedtls_md_get_size(digest));
    ASSERT_EQ(mbedtls_md(digest, octets(kText), kText.size(), writable(hash_)), 0);
  }

  static unsigned char* writable(std::string& text) {
    return reinterpret_cast<unsigned char*>(text.data());
  }
  mbedtls_ecp_keypair* pair() { return mbedtls_pk_ec(*key_.get()); }

  std::string reference_signature() {
    Number r;
    Number s;
    const auto sign = [&](auto* group, auto* secret, auto* /*point*/) {
      return mbedtls_ecdsa_sign(group, r.get(), s.get(), secret, octets(hash_), hash_.size(),
                                system_random, nullptr);
    };
    EXPECT_EQ(with_ec_parts(pair(), sign), 0);
    std::string out(2 * size_, '\0');
    EXPECT_EQ(mbedtls_mpi_write_binary(r.get(), writable(out), size_), 0);
    EXPECT_EQ(mbedtls_mpi_write_binary(s.get(), writable(out) + size_, size_), 0);
    return out;
  }

  bool reference_accepts(const std::string& signature) {
    Number r;
    Number s;
    const auto verify = [&](auto* group, auto* /*secret*/, auto* point) {
      return mbedtls_ecdsa_verify(group, octets(hash_), hash_.size(), point, r.get(), s.get());
    };
    return signature.size() == 2 * size_ &&
           mbedtls_mpi_read_binary(r.get(), octets(signature), size_) == 0 &&
           mbedtls_mpi_read_binary(s.get(), octets(signature) + size_, size_) == 0 &&
           with_ec_parts(pair(), verify) == 0;
  }

  static constexpr std::string_view kText = "header.claims";

  TestCertificates files_;
  PrivateKey key_;
  size_t size_ = 0;
  std::string hash_;
  std::string private_file_;
  std::unique_ptr<WebSignature> signer_;
  std::unique_ptr<WebSignature> verifier_;
};

TEST_P(EcdsaTest, AgreesWithTheReference) {
  // Half of the numbers of P-521 begin with a zero byte, which DER omits.
  for (int i = 0; i < 8; ++i) {
    EXPECT_TRUE(reference_accepts(*signer_->sign(kText)));
    EXPECT_TRUE(verifier_->verify(kText, reference_signature()));
  }
}

TEST_P(EcdsaTest, RefusesWrongSignatures) {
  const std::string right = reference_signature();
  const std::string r = right.substr(0, size_);
  const std::string s = right.substr(size_);
  const std::string zero(size_, '\0');
  const std::string huge(size_, '\xff');
  for (const WebSignature* each : {signer_.get(), verifier_.get()}) {
    for (const std::string& wrong :
         {std::string(), r, right + '\0', s + r, zero + zero, r + zero, zero + s, huge + huge}) {
      EXPECT_FALSE(each->verify(kText, wrong));
    }
    EXPECT_FALSE(each->verify("another text", right));
    EXPECT_TRUE(each->verify(kText, right));
  }
}

TEST_P(EcdsaTest, AKeyOfAnotherSizeNeitherSignsNorVerifies) {
  const auto other = *WebSignature::open(size_ == 32 ? "ES384" : "ES256", "", private_file_);
  EXPECT_EQ(other->sign(kText).status().message(), "key is invalid");
  EXPECT_FALSE(other->verify(kText, reference_signature()));
}

TEST_P(EcdsaTest, ThreadsShareAKey) {
  std::array<std::jthread, 4> threads;
  for (std::jthread& thread : threads) {
    thread = std::jthread([this] {
      for (int i = 0; i < 4; ++i) EXPECT_TRUE(signer_->verify(kText, *signer_->sign(kText)));
    });
  }
}

INSTANTIATE_TEST_SUITE_P(
    Curves, EcdsaTest,
    ::testing::Values(Curve{"ES256", MBEDTLS_ECP_DP_SECP256R1, MBEDTLS_MD_SHA256},
                      Curve{"ES256", MBEDTLS_ECP_DP_SECP256K1, MBEDTLS_MD_SHA256},
                      Curve{"ES384", MBEDTLS_ECP_DP_SECP384R1, MBEDTLS_MD_SHA384},
                      Curve{"ES512", MBEDTLS_ECP_DP_SECP521R1, MBEDTLS_MD_SHA512}));

}  // namespace
}  // namespace gatehouse::tls
