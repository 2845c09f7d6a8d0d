// Owners of OpenSSL's objects, and the text of its errors.
#pragma once

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <memory>
#include <string>
#include <string_view>

namespace gatehouse::tls {

template <auto kFree>
struct Freed {
  template <typename T>
  void operator()(T* object) const {
    kFree(object);
  }
};
template <typename T, auto kFree>
using Handle = std::unique_ptr<T, Freed<kFree>>;

using OwnedBio = Handle<BIO, BIO_free>;
using OwnedX509 = Handle<X509, X509_free>;
using OwnedKey = Handle<EVP_PKEY, EVP_PKEY_free>;
using OwnedSsl = Handle<SSL, SSL_free>;

// The first error of this thread since ERR_clear_error().
inline std::string library_error() {
  const char* text = ERR_reason_error_string(ERR_peek_error());
  return text == nullptr ? "protocol error" : text;
}

inline std::string_view view(const ASN1_STRING* string) {
  return {reinterpret_cast<const char*>(ASN1_STRING_get0_data(string)),
          static_cast<size_t>(ASN1_STRING_length(string))};
}

}  // namespace gatehouse::tls
