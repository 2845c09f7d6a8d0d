// Directory: the certificates of one cluster, as pairs of NAME.crt and NAME.key.
//
//   ca            signs member, proxy and client certificates
//   peer-ca       signs peer certificates only, so that no other opens the peer port
//   ca-chain.crt  an imported CA, followed by its issuers. They are kept out of ca.crt, or every
//                 CA below them could issue a certificate for the user root
//   CA.crl        the revocation list of ca or peer-ca
//   .NAME.issued  every certificate issued as NAME. A renewal leaves the earlier ones valid, so a
//                 revocation needs their serial numbers
//
// No key is ever replaced. Files are renamed into place, a key before its certificate, so an
// interrupted operation can be repeated. Errors name the file.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/env/file_system.h"
#include "ctl/cert/x509.h"

namespace gatehouse::ctl::cert {

inline constexpr char kClientCa[] = "ca";
inline constexpr char kPeerCa[] = "peer-ca";

// The path may be a pipe.
Result<Chain> read_chain(const std::string& path);
Result<Key> read_key(const std::string& path);

class Directory {
 public:
  explicit Directory(std::string path) : path_(std::move(path)) {}

  std::string certificate_file(const std::string& name) const;
  std::string key_file(const std::string& name) const;
  // The revocation list of the CA that issues `name`.
  std::string list_file(const std::string& name) const;
  bool has(const std::string& name) const;
  // The names of all certificates except the CAs', sorted.
  std::vector<std::string> leaves() const;
  // What to do if the CA of `name` is outside its validity period; otherwise empty.
  std::string ca_remedy(const std::string& name) const;

  // Excludes other writers until destruction. Required by the functions below.
  Status lock();

  // The certificate must not exist.
  Result<Certificate> create_ca(const std::string& name, int days);
  // Makes the certificate of `certificates_path` that matches the key the client CA. An existing CA
  // is replaced only by one with the same key.
  Result<Certificate> import_ca(const std::string& certificates_path, const std::string& key_path);
  // Fails if the certificate exists. Uses the key if that does.
  Result<Certificate> issue(const std::string& name, const Profile& profile, const std::string& ca,
                            int days);
  // Whether the CA of this certificate can sign.
  Status check_issuer(const std::string& name) const;
  // Keeps the key, so that one rename completes the renewal.
  Result<Certificate> renew(const std::string& name, int days);
  // Every known certificate of this name, including replaced and deleted ones. Never empty.
  Result<Chain> issued_as(const std::string& name) const;
  // Lists all of issued_as(), then deletes the pair, so that its key is never certified again.
  Status revoke(const std::string& name);
  // Creates the list if it is missing.
  Status extend_list(const std::string& ca, const Chain& revoked);

 private:
  std::string record_file(const std::string& name) const;
  Result<Chain> read_record(const std::string& name) const;
  // Adds the current certificate to the record, and `certificate` unless it is null.
  Status record(const std::string& name, const Certificate& certificate);
  Status check_unused(const std::string& ca) const;
  Result<Signer> signer_of(const std::string& ca) const;
  Result<Key> key_for(const std::string& name) const;
  Result<Chain> checked_chain(const Certificate& leaf, const std::string& ca) const;
  Result<Certificate> store(const std::string& name, const Chain& chain, const Key& key);

  std::string path_;
  std::unique_ptr<env::File> lock_;
};

}  // namespace gatehouse::ctl::cert
