// What an engine implements, together with library.h, ecdsa_key.h, CertificateSet::create and
// Session::Impl::create. A program is linked with either mbedtls/ or openssl/. Private to
// common/tls.
#pragma once

#include <string>
#include <string_view>

#include "common/base/result.h"
#include "common/tls/certificate.h"
#include "common/tls/context.h"

namespace gatehouse::tls {

// Ends messages about features that only the OpenSSL engine has.
inline constexpr const char* kUseOpenSsl = "; use the OpenSSL build (-DGATEHOUSE_TLS=openssl)";

inline constexpr const char* kKeyIsEncrypted =
    "the key is encrypted; it must be stored without a password";

bool has_cipher_suite(const std::string& iana_name);

// The serial numbers are in the order of the input.
Result<RevocationList> parse_revocation_list(std::string_view der);

// Fills in `context.sessions` from the other fields.
Status prepare_sessions(Context::Impl& context);

}  // namespace gatehouse::tls
