// Certification path validation by OpenSSL, configured to reach the same verdicts as etcd.
#pragma once

#include "common/tls/openssl/objects.h"
#include "common/tls/verifier.h"

namespace gatehouse::tls {

// Sets the validation rules of a context. False: out of memory.
bool set_path_rules(X509_VERIFY_PARAM* rules);

// Validates the certificates that a peer presented. The result is a copy of `unused` that accepts
// if some path to a trust anchor is valid, and otherwise explains why the first path is not.
Verifier verify_chain(X509_STORE_CTX* presented, const Verifier& unused);

}  // namespace gatehouse::tls
