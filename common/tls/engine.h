// Engine: one TLS connection as a function of bytes, whatever library does it. What net::TlsStream
// runs a connection with: Session (session.h, which says what each call does).
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/status.h"

namespace gatehouse::tls {

// The leaf certificate the peer presented. Strings are the certificate's bytes, not checked for
// UTF-8.
struct PeerCertificate {
  std::string common_name;  // of the subject; the last one if there are several, "" if none
  std::vector<std::string> dns_names;
  std::vector<std::string> ip_addresses;  // as inet_ntop writes them
  std::vector<std::string> uris;
  std::string serial_hex;  // lower case, no separators
  // The chain leads to a trusted root and the name, dates, usage and revocation checks passed.
  // False only under insecure_skip_verify.
  bool verified = false;
};

class Engine {
 public:
  virtual ~Engine() = default;

  virtual Status feed(std::string_view ciphertext) = 0;
  virtual Status end_of_input() = 0;
  virtual Status write(std::string_view plaintext) = 0;
  virtual void close_notify() = 0;
  virtual void take_plaintext(std::string& to) = 0;
  virtual void take_output(std::string& to) = 0;

  virtual bool handshake_done() const = 0;
  // What is left of the handshake takes no arithmetic on keys: less time than a change of threads.
  virtual bool rest_is_light() const { return false; }
  virtual bool peer_closed() const = 0;
  virtual std::string_view alpn() const = 0;
  virtual const PeerCertificate* peer_certificate() const = 0;
  virtual void on_revocation(std::function<void(Status)>&& /*revoked*/) {}
};

}  // namespace gatehouse::tls
