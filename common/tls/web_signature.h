// WebSignature: signs short texts and verifies them, by one of the algorithms that web tokens name.
//
//   HS256 HS384 HS512                 one secret signs and verifies
//   RS… PS… (RSA), ES… (ECDSA), EdDSA (Ed25519)
//                                     a private key signs; its public key, or a certificate,
//                                     verifies
//
// Signatures have the form of RFC 7518 section 3 and RFC 8037.
//
// Threads: any, once it is made. Signing with RSA takes milliseconds: not on an event loop.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "common/base/result.h"

namespace gatehouse::tls {

class WebSignature {
 public:
  // Files are PEM; a secret is its file's bytes as they are. "" where there is none: without a
  // private key nothing can be signed, without a public one that of the private key is taken.
  // With RSA or ECDSA and no public key, the private file may be a key ring (key_ring.h).
  // InvalidArgument names the option ("priv-key") and the file.
  static Result<std::unique_ptr<WebSignature>> open(std::string_view algorithm,
                                                    const std::string& public_key_file,
                                                    const std::string& private_key_file);

  virtual ~WebSignature() = default;

  virtual bool can_sign() const = 0;
  // InvalidArgument where the key cannot do it: ES384 takes a key of 384 bits, and no other.
  virtual Result<std::string> sign(std::string_view text) const = 0;
  virtual bool verify(std::string_view text, std::string_view signature) const = 0;
};

}  // namespace gatehouse::tls
