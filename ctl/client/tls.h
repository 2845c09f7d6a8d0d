// TLS of the tool, on OpenSSL: it must reach any server that etcd's Go can be, and Debian 12's
// mbed TLS has neither TLS 1.3 nor Ed25519.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "common/base/result.h"
#include "common/tls/engine.h"
#include "ctl/client/key_pair.h"

namespace gatehouse::ctl {

struct Credentials {
  bool use = false;     // TLS for endpoints without a scheme
  std::string ca = {};  // PEM; "": the system's
  std::shared_ptr<const KeyPair> own = nullptr;
  // What the files of `own` hold by now; null where that is no pair.
  std::function<std::shared_ptr<const KeyPair>()> reread_own = nullptr;
  bool verify = true;
  std::string server_name = {};  // that certificates must be for; "": the endpoint's host
};

// Whether an endpoint is reached over TLS, by its scheme or for want of one.
bool takes_tls(std::string_view endpoint, const Credentials& tls);

// Certificates, read once; every connection is made from them.
class TlsContext {
 public:
  // InvalidArgument when what is there for PEM is none.
  static Result<std::shared_ptr<const TlsContext>> create(const Credentials& credentials);
  ~TlsContext();
  TlsContext(const TlsContext&) = delete;
  TlsContext& operator=(const TlsContext&) = delete;

  // The client's side of one connection. `server_name`: the host that the certificate must be for.
  // Its errors say what is wrong in the words of tls::Session: "tls: certificate signed by unknown
  // authority", "tls: certificate is valid for a, b, not c".
  enum class Protocol : uint8_t { kHttp2, kHttp1 };
  Result<std::unique_ptr<tls::Engine>> connect(const std::string& server_name,
                                               Protocol protocol = Protocol::kHttp2) const;

 private:
  struct Impl;
  explicit TlsContext(std::unique_ptr<Impl> impl);
  const std::unique_ptr<Impl> impl_;
};

}  // namespace gatehouse::ctl
