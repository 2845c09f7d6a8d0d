// EcdsaKey: ECDSA by the library of the linked engine. Private to common/tls.
//
// A member verifies each new web token on an event loop. With mbed TLS that takes milliseconds,
// which is most of the loops' time when a fleet reconnects.
//
// Threads: any, once it is made.
#pragma once

#include <mbedtls/pk.h>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "common/base/result.h"

namespace gatehouse::tls {

class EcdsaKey {
 public:
  enum class Kind : uint8_t { kPublic, kPrivate };

  // `parsed` is an elliptic-curve key of that kind, and outlives the result.
  static Result<std::unique_ptr<EcdsaKey>> create(mbedtls_pk_context& parsed, Kind kind);

  virtual ~EcdsaKey() = default;

  // A signature is r followed by s, each big-endian and as long as the curve's numbers (RFC 7518,
  // section 3.4). Only a private key can sign.
  virtual Result<std::string> sign(std::string_view hash) const = 0;
  virtual bool verify(std::string_view hash, std::string_view signature) const = 0;
};

}  // namespace gatehouse::tls
