// Session::Impl: what a session is, whichever library runs it. mbedtls/session.cc and
// openssl/session.cc fill it in; a build has one of them. Private to this room.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "common/tls/context_impl.h"
#include "common/tls/session.h"
#include "common/tls/verifier.h"

namespace gatehouse::tls {

// RFC 8446 section 5.1.
inline constexpr uint8_t kAlertRecord = 21;
inline constexpr uint8_t kHandshakeRecord = 22;

struct Session::Impl {
  enum class State { kHandshake, kOpen, kFailed };

  // Started: a client has its first message in `output`.
  static Result<std::unique_ptr<Impl>> create(std::shared_ptr<const Context> context,
                                              std::string host);

  Impl(std::shared_ptr<const Context> of, std::string host_name)
      : context(std::move(of)), host(std::move(host_name)), verifier(context->impl(), host) {}
  virtual ~Impl() = default;

  // Both take all of `input`. An error is `failure`, too, and the state kFailed.
  virtual Status handshake() = 0;     // kOpen when it is over
  virtual Status read_records() = 0;  // into `plaintext`
  virtual Status write_records(std::string_view plaintext) = 0;
  virtual void write_close_notify() = 0;
  // Ends the session with this error, and tells a peer that does not speak TLS.
  virtual Status refuse(Status why) = 0;
  virtual bool rest_is_light() const { return false; }

  const std::shared_ptr<const Context> context;
  const std::string host;  // clients: what is verified
  State state = State::kHandshake;
  Status failure;
  bool seen_input = false;
  bool peer_closed = false;
  bool close_sent = false;

  std::string_view input;  // what feed() was given and the library has not fetched yet
  std::string output;
  std::string plaintext;

  std::string server_name;
  std::string cipher_suite;
  std::string_view version;  // "" until the handshake is done
  std::string alpn;
  std::optional<PeerCertificate> peer;
  Verifier verifier;
  std::unique_ptr<Revocations::Subscription> revocation;
};

inline Status closed(std::string text) { return unavailable("tls: " + std::move(text)); }

}  // namespace gatehouse::tls
