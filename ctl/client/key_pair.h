// KeyPair: a client's certificate, with those above it, and its key.
#pragma once

#include <openssl/types.h>

#include <memory>
#include <string>
#include <vector>

#include "common/base/result.h"

namespace gatehouse::ctl {

class KeyPair {
 public:
  // Of two PEM texts. InvalidArgument, in the words of Go: nothing there, or not of each other.
  static Result<std::shared_ptr<const KeyPair>> parse(const std::string& certificate,
                                                      const std::string& key);
  ~KeyPair();
  KeyPair(const KeyPair&) = delete;
  KeyPair& operator=(const KeyPair&) = delete;

  // Makes a context show them to servers that ask.
  bool use(SSL_CTX* context) const;

 private:
  KeyPair() = default;
  std::vector<X509*> chain_;  // the client's first
  EVP_PKEY* key_ = nullptr;
};

}  // namespace gatehouse::ctl
