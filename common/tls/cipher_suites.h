// Cipher suites by their IANA names, which are also those Go and therefore etcd's --cipher-suites
// use. Private to this room.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"

namespace gatehouse::tls {

// The suites to enable, in order of preference and by their IANA names. The TLS 1.3 suites (if the
// library has them) come first and cannot be chosen away, as in Go; their names are accepted and
// change nothing. `names` empty: ECDHE with an AEAD, which are the suites HTTP/2 allows (RFC 9113
// appendix A).
Result<std::vector<std::string>> cipher_suite_list(const std::vector<std::string>& names);

// The processor has instructions for AES-GCM. Without them ChaCha20 is faster, and takes the same
// time whatever the key.
bool aes_is_fastest();

}  // namespace gatehouse::tls
