// OpenSSL's start, and PEM.
#pragma once

#include <openssl/bio.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>

#include <string>

#include "common/tls/openssl.h"

namespace gatehouse::ctl::openssl {

using gatehouse::openssl::OwnedBio;
using gatehouse::openssl::OwnedContext;
using gatehouse::openssl::OwnedKey;
using gatehouse::openssl::OwnedSsl;
using gatehouse::openssl::OwnedX509;

// Before anything else of the library. It leaves openssl.cnf alone, as programs in Go do: reading
// it takes a command some 2 ms. Nor does TLS need the table of all legacy ciphers.
inline void start() {
  OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG | OPENSSL_INIT_NO_ADD_ALL_CIPHERS, nullptr);
  OPENSSL_init_ssl(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr);
}

inline OwnedBio text_reader(const std::string& pem) {
  return OwnedBio(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
}
// Null after the last.
inline OwnedX509 next_certificate(BIO* reader) {
  return OwnedX509(PEM_read_bio_X509(reader, nullptr, nullptr, nullptr));
}

}  // namespace gatehouse::ctl::openssl
