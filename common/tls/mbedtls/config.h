// A Context in the representation of mbed TLS.
#pragma once

#include <vector>

#include "common/tls/mbedtls_compat.h"

namespace gatehouse::tls {

// Context::Impl::sessions. `ssl` points to the members before it and into the Context.
struct MbedTlsConfig {
  std::vector<int> cipher_suites;  // ends with 0
  std::vector<const char*> alpn;   // ends with null
  TicketKeys tickets;
  SslConfig ssl;
};

// Defined in session.cc.
void set_session_callbacks(mbedtls_ssl_config* config);

}  // namespace gatehouse::tls
