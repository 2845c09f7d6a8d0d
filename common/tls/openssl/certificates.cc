#include "common/tls/openssl/certificates.h"

#include <openssl/decoder.h>
#include <openssl/pem.h>

#include <ctime>
#include <utility>

#include "common/base/check.h"
#include "common/tls/backend.h"
#include "common/tls/names.h"
#include "common/tls/octets.h"

namespace gatehouse::tls {
namespace {

// Non-ASCII characters are converted to UTF-8 and escaped, whatever their ASN.1 string type.
std::string name_text(const X509_NAME* name) {
  const OwnedBio text(BIO_new(BIO_s_mem()));
  CHECK(text != nullptr);
  X509_NAME_print_ex(text.get(), name, 0, ASN1_STRFLGS_RFC2253 | XN_FLAG_SEP_CPLUS_SPC);
  char* bytes = nullptr;
  const long size = BIO_get_mem_data(text.get(), &bytes);
  return size > 0 ? std::string(bytes, static_cast<size_t>(size)) : std::string();
}

std::string last_common_name(const X509_NAME* name) {
  for (int i = X509_NAME_entry_count(name) - 1; i >= 0; --i) {
    const X509_NAME_ENTRY* entry = X509_NAME_get_entry(name, i);
    if (OBJ_obj2nid(X509_NAME_ENTRY_get_object(entry)) != NID_commonName) continue;
    unsigned char* utf8 = nullptr;
    const int size = ASN1_STRING_to_UTF8(&utf8, X509_NAME_ENTRY_get_data(entry));
    std::string text;
    if (size > 0) text.assign(utf8, utf8 + size);
    OPENSSL_free(utf8);
    return text;
  }
  return {};
}

int64_t unix_time(const ASN1_TIME* time) {
  std::tm parts{};
  return ASN1_TIME_to_tm(time, &parts) == 1 ? timegm(&parts) : 0;
}

OwnedBio text_reader(const std::string& text) {
  return OwnedBio(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
}

// Without this callback OpenSSL would prompt on the terminal.
int on_password(char* /*buffer*/, int /*size*/, int /*writing*/, void* asked) {
  *static_cast<bool*>(asked) = true;
  return -1;
}

EVP_PKEY* read_key(const std::string& text, const X509* certificate, bool& encrypted) {
  if (text.find("-----BEGIN ") == std::string::npos) {
    return d2i_PrivateKey_bio(text_reader(text).get(), nullptr);
  }
  // Try the certificate's algorithm first: setting up all decoders takes a millisecond, which
  // every gatehousectl command would pay.
  EVP_PKEY* key = nullptr;
  const EVP_PKEY* const public_key = X509_get0_pubkey(certificate);
  if (public_key != nullptr && text.starts_with("-----BEGIN PRIVATE KEY-----")) {
    const Handle<OSSL_DECODER_CTX, OSSL_DECODER_CTX_free> decoder(
        OSSL_DECODER_CTX_new_for_pkey(&key, "PEM", nullptr, EVP_PKEY_get0_type_name(public_key),
                                      EVP_PKEY_KEYPAIR, nullptr, nullptr));
    if (decoder) OSSL_DECODER_from_bio(decoder.get(), text_reader(text).get());
  }
  if (key != nullptr) return key;
  return PEM_read_bio_PrivateKey(text_reader(text).get(), nullptr, on_password, &encrypted);
}

}  // namespace

PeerCertificate read_names(const X509* certificate) {
  PeerCertificate names;
  names.common_name = last_common_name(X509_get_subject_name(certificate));
  const Handle<GENERAL_NAMES, GENERAL_NAMES_free> alternatives(static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  for (int i = 0; i < sk_GENERAL_NAME_num(alternatives.get()); ++i) {
    const GENERAL_NAME* name = sk_GENERAL_NAME_value(alternatives.get(), i);
    if (name->type == GEN_DNS) names.dns_names.emplace_back(view(name->d.dNSName));
    if (name->type == GEN_URI) names.uris.emplace_back(view(name->d.uniformResourceIdentifier));
    if (name->type == GEN_IPADD) add_ip_address(view(name->d.iPAddress), names);
  }
  names.serial_hex = serial_text(view(X509_get0_serialNumber(certificate)));
  return names;
}

CertificateInfo describe(X509* certificate) {
  CertificateInfo info;
  info.names = read_names(certificate);
  info.subject = name_text(X509_get_subject_name(certificate));
  info.issuer = name_text(X509_get_issuer_name(certificate));
  info.issuer_id = folded_name(info.issuer);
  info.public_key = view(X509_get0_pubkey_bitstr(certificate));
  info.not_before_s = unix_time(X509_get0_notBefore(certificate));
  info.not_after_s = unix_time(X509_get0_notAfter(certificate));
  const uint32_t usages = X509_get_extended_key_usage(certificate);  // all bits if absent
  info.for_servers = (usages & (XKU_SSL_SERVER | XKU_ANYEKU)) != 0;
  info.for_clients = (usages & (XKU_SSL_CLIENT | XKU_ANYEKU)) != 0;
  return info;
}

std::unique_ptr<CertificateSet> CertificateSet::create(Role /*role*/) {
  return std::make_unique<OpenSslCertificates>();
}

Status OpenSslCertificates::add(std::string_view der) {
  ERR_clear_error();
  const unsigned char* at = octets(der);
  OwnedX509 certificate(d2i_X509(nullptr, &at, static_cast<long>(der.size())));
  if (!certificate) return invalid_argument(library_error());
  certificates.push_back(describe(certificate.get()));
  chain.push_back(std::move(certificate));
  return Status();
}

Status OpenSslCertificates::set_key(const std::string& text) {
  CHECK(!chain.empty());
  ERR_clear_error();
  bool encrypted = false;
  key.reset(read_key(text, chain.front().get(), encrypted));
  if (encrypted) return invalid_argument(kKeyIsEncrypted);
  if (!key) return invalid_argument("not a private key: " + library_error());
  if (X509_check_private_key(chain.front().get(), key.get()) != 1) {
    return Status(StatusCode::kFailedPrecondition, "private key does not match public key");
  }
  return Status();
}

Result<RevocationList> parse_revocation_list(std::string_view der) {
  ERR_clear_error();
  const unsigned char* at = octets(der);
  const Handle<X509_CRL, X509_CRL_free> crl(
      d2i_X509_CRL(nullptr, &at, static_cast<long>(der.size())));
  if (!crl) return invalid_argument(library_error());
  // It could be a second list, whose revocations would be lost.
  if (at != octets(der) + der.size()) return invalid_argument("data after the end of the list");
  RevocationList list;
  list.issuer_id = folded_name(name_text(X509_CRL_get_issuer(crl.get())));
  if (const ASN1_TIME* next = X509_CRL_get0_nextUpdate(crl.get())) {
    list.next_update_s = unix_time(next);
  }
  const STACK_OF(X509_REVOKED)* entries = X509_CRL_get_REVOKED(crl.get());
  for (int i = 0; i < sk_X509_REVOKED_num(entries); ++i) {
    const X509_REVOKED* entry = sk_X509_REVOKED_value(entries, i);
    list.serials.push_back(serial_text(view(X509_REVOKED_get0_serialNumber(entry))));
    if (X509_REVOKED_get_ext_by_NID(entry, NID_certificate_issuer, -1) >= 0) list.indirect = true;
  }
  return list;
}

}  // namespace gatehouse::tls
