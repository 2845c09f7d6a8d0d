#include "ctl/client/key_pair.h"

#include <utility>

#include "common/tls/credentials.h"
#include "ctl/client/openssl.h"

namespace gatehouse::ctl {

Result<std::shared_ptr<const KeyPair>> KeyPair::parse(const std::string& certificate,
                                                      const std::string& key) {
  openssl::start();
  std::unique_ptr<tls::CertificateSet> chain =
      tls::readable_certificates(certificate, tls::CertificateSet::Role::kIdentity);
  if (chain->certificates.empty()) {
    return invalid_argument("tls: failed to find any PEM data in certificate input");
  }
  if (const Status status = chain->set_key(key); !status.ok()) {
    return invalid_argument(status.message().starts_with("not a private key")
                                ? "tls: failed to find any PEM data in key input"
                                : "tls: " + status.message());
  }
  return std::make_shared<const KeyPair>(KeyPair{std::move(chain)});
}

}  // namespace gatehouse::ctl
