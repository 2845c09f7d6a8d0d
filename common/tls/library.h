// The TLS engine that this program is linked with.
#pragma once

#include <string>

namespace gatehouse::tls {

// The name and run-time version, for example "mbed TLS 2.28.3" or "OpenSSL 3.0.19".
std::string library_name();

bool has_tls13();

}  // namespace gatehouse::tls
