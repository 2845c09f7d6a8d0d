#include "ctl/client/key_pair.h"

#include <openssl/decoder.h>

#include "ctl/client/openssl.h"

namespace gatehouse::ctl {
namespace {

// Tries the certificate's algorithm first: to set up the decoders of all takes a millisecond.
EVP_PKEY* read_private_key(const std::string& pem, const X509* certificate) {
  EVP_PKEY* key = nullptr;
  const EVP_PKEY* const public_key = X509_get0_pubkey(certificate);
  if (public_key != nullptr && pem.starts_with("-----BEGIN PRIVATE KEY-----")) {
    OSSL_DECODER_CTX* const decoder =
        OSSL_DECODER_CTX_new_for_pkey(&key, "PEM", nullptr, EVP_PKEY_get0_type_name(public_key),
                                      EVP_PKEY_KEYPAIR, nullptr, nullptr);
    if (decoder != nullptr) OSSL_DECODER_from_bio(decoder, openssl::text_reader(pem).get());
    OSSL_DECODER_CTX_free(decoder);
  }
  if (key != nullptr) return key;
  return PEM_read_bio_PrivateKey(openssl::text_reader(pem).get(), nullptr, nullptr, nullptr);
}

}  // namespace

Result<std::shared_ptr<const KeyPair>> KeyPair::parse(const std::string& certificate,
                                                      const std::string& key) {
  openssl::start();
  const std::shared_ptr<KeyPair> pair(new KeyPair);
  const openssl::OwnedBio certificates = openssl::text_reader(certificate);
  while (openssl::OwnedX509 next = openssl::next_certificate(certificates.get())) {
    pair->chain_.push_back(next.release());
  }
  if (pair->chain_.empty()) {
    return invalid_argument("tls: failed to find any PEM data in certificate input");
  }
  pair->key_ = read_private_key(key, pair->chain_.front());
  if (pair->key_ == nullptr) {
    return invalid_argument("tls: failed to find any PEM data in key input");
  }
  if (X509_check_private_key(pair->chain_.front(), pair->key_) != 1) {
    return invalid_argument("tls: private key does not match public key");
  }
  return std::shared_ptr<const KeyPair>(pair);
}

KeyPair::~KeyPair() {
  for (X509* certificate : chain_) X509_free(certificate);
  EVP_PKEY_free(key_);
}

bool KeyPair::use(SSL_CTX* context) const {
  if (SSL_CTX_use_certificate(context, chain_.front()) != 1) return false;
  for (size_t i = 1; i < chain_.size(); ++i) SSL_CTX_add1_chain_cert(context, chain_[i]);
  return SSL_CTX_use_PrivateKey(context, key_) == 1;
}

}  // namespace gatehouse::ctl
