// Keys and X.509 certificates in memory, through OpenSSL. Call openssl::start() first.
#pragma once

#include <openssl/types.h>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"

namespace gatehouse::ctl::cert {

using Key = std::shared_ptr<EVP_PKEY>;
using Certificate = std::shared_ptr<X509>;
using Chain = std::vector<Certificate>;

struct Profile {
  enum class Use : uint8_t { kAuthority, kServerAndClient, kClient };

  Use use = Use::kClient;
  std::string unit;                // the subject's OU
  std::string common_name;         // empty: none, so that the certificate names no user
  std::vector<std::string> hosts;  // IP addresses and DNS names
};

struct Signer {
  Certificate certificate;  // null: self-signed
  Key key;
};

// ECDSA on P-256, which etcd and both TLS engines accept.
Key generate_key();

// PEM or DER. Other PEM blocks and surrounding text are ignored. A chain is never empty.
Result<Key> parse_key(std::string_view text);
Result<Chain> parse_chain(std::string_view text);
std::string to_pem(const Key& key);
std::string to_pem(const Chain& chain);

// The validity starts an hour ago, for slow clocks, and ends no later than the signer's.
Result<Certificate> create(const Profile& profile, const Key& key, const Signer& signer, int days);
// The same subject, key and extensions with a new serial number and validity.
Result<Certificate> reissue(const Certificate& old, const Signer& signer, int days);

// A CRL with the entries of `previous`, which may be empty, and `revoked`. Both lists are DER,
// which etcd requires. It has no nextUpdate, so that the CA's key can stay offline.
Result<std::string> extend_revocation_list(std::string_view previous, const Chain& revoked,
                                           const Signer& signer);

// The serial numbers in a DER CRL, in hexadecimal. Its signature is not checked.
Result<std::vector<std::string>> revoked_serials(std::string_view der);

// Checks the first certificate as a TLS peer that trusts `anchors` would, for each of its uses.
Status verify(const Chain& chain, const Chain& anchors);
bool is_signed_by(const Certificate& certificate, const Certificate& issuer);
bool has_key(const Certificate& certificate, const Key& key);
bool is_authority(const Certificate& certificate);

// Such as: user app; serial 1f…; expires 2027-03-01.
std::string describe(const Certificate& certificate);
// Whole days; not positive once it has expired.
int days_left(const Certificate& certificate);
// The days for which it was issued; 0 if its CA's expiry cut them short.
int days_issued_for(const Certificate& certificate);

}  // namespace gatehouse::ctl::cert
