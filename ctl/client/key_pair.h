// KeyPair: a client's certificate, with those above it, and its key.
#pragma once

#include <memory>
#include <string>

#include "common/base/result.h"
#include "common/tls/certificate.h"

namespace gatehouse::ctl {

struct KeyPair {
  // Of two PEM texts. InvalidArgument, in the words of Go: nothing there, or not of each other.
  static Result<std::shared_ptr<const KeyPair>> parse(const std::string& certificate,
                                                      const std::string& key);

  std::shared_ptr<const tls::CertificateSet> identity;
};

}  // namespace gatehouse::ctl
