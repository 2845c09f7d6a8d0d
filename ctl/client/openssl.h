// Initializes OpenSSL for a short-lived process.
#pragma once

#include <openssl/ssl.h>

namespace gatehouse::ctl::openssl {

// Before anything else of the library. It leaves openssl.cnf alone, as programs in Go do: reading
// it takes a command some 2 ms. Nor does TLS need the table of all legacy ciphers.
inline void start() {
  OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG | OPENSSL_INIT_NO_ADD_ALL_CIPHERS, nullptr);
  OPENSSL_init_ssl(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr);
}

}  // namespace gatehouse::ctl::openssl
