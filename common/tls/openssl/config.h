// With OpenSSL, Context::Impl::sessions is an SSL_CTX.
#pragma once

#include "common/tls/openssl/objects.h"

namespace gatehouse::tls {

// Defined in session.cc.
void set_session_callbacks(SSL_CTX* config);

}  // namespace gatehouse::tls
