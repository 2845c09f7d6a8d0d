// The tool's TLS settings, for the OpenSSL engine of common/tls.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "common/base/result.h"
#include "common/tls/context.h"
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

// `protocol` is offered by ALPN. InvalidArgument: the credentials cannot be used.
Result<std::shared_ptr<const tls::Context>> make_tls_context(const Credentials& credentials,
                                                             const std::string& protocol);

// The client's side of a connection to `endpoint`.
Result<std::unique_ptr<tls::Engine>> start_tls(std::shared_ptr<const tls::Context> context,
                                               const Credentials& credentials,
                                               std::string_view endpoint);

// A connection error as the tool prints it.
std::string explain_tls_error(std::string error, const Credentials& credentials);

}  // namespace gatehouse::ctl
