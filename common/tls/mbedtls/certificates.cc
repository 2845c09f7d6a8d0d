#include "common/tls/mbedtls/certificates.h"

#include <algorithm>
#include <array>
#include <ctime>

#include "common/tls/backend.h"
#include "common/tls/error_text.h"
#include "common/tls/library.h"
#include "common/tls/mbedtls/der.h"
#include "common/tls/names.h"
#include "common/tls/octets.h"

namespace gatehouse::tls {
namespace {

// Context-specific primitive tags of GeneralName, RFC 5280 section 4.2.1.6.
constexpr int kDnsNameTag = 0x82;
constexpr int kUriTag = 0x86;
constexpr int kIpAddressTag = 0x87;

constexpr std::string_view kEnforcedExtensions[] = {
    MBEDTLS_OID_BASIC_CONSTRAINTS, MBEDTLS_OID_KEY_USAGE, MBEDTLS_OID_EXTENDED_KEY_USAGE,
    MBEDTLS_OID_SUBJECT_ALT_NAME};

std::string_view view(const mbedtls_asn1_buf& buffer) { return view_of(buffer.p, buffer.len); }

// The fields that the library does not expose, or does not reach when it rejects a certificate.
struct Outline {
  bool malformed = false;
  std::string_view signature_algorithm;
  std::string_view key_algorithm;
  DerReader::Name issuer;
  DerReader::Name subject;
  std::vector<DerReader::Extension> extensions;

  std::string title() const {
    return subject.common_name.empty() ? "the certificate without a common name"
                                       : "the certificate \"" + subject.common_name + "\"";
  }
};

// RFC 5280 section 4.1.
Outline read_outline(std::string_view der) {
  Outline outline;
  DerReader body = DerReader(der, outline.malformed).sequence().sequence();
  body.take_optional(DerReader::kExplicit);  // version
  body.take_any();                           // serialNumber
  outline.signature_algorithm = body.sequence().take(MBEDTLS_ASN1_OID).bytes();
  outline.issuer = body.name();
  body.sequence();  // validity
  outline.subject = body.name();
  outline.key_algorithm = body.sequence().sequence().take(MBEDTLS_ASN1_OID).bytes();
  constexpr int kExtensionsTag = DerReader::kExplicit | 3;
  while (!body.done() && !body.next_is(kExtensionsTag)) body.take_any();  // unique identifiers
  outline.extensions = body.take_optional(kExtensionsTag).extensions();
  return outline;
}

std::string edwards_name(const Outline& outline) {
  for (const std::string_view oid : {outline.key_algorithm, outline.signature_algorithm}) {
    if (oid == "\x2b\x65\x70") return " (Ed25519)";
    if (oid == "\x2b\x65\x71") return " (Ed448)";
  }
  return "";
}

Status explain_rejection(std::string_view der, int error) {
  const Outline outline = read_outline(der);
  if (outline.malformed) return invalid_argument(error_text(error));
  if (is_unknown_algorithm(error)) {
    return Status(StatusCode::kUnimplemented, outline.title() + edwards_name(outline) +
                                                  " has a kind of key or signature that " +
                                                  library_name() + " does not support" +
                                                  kUseOpenSsl);
  }
  for (const DerReader::Extension& extension : outline.extensions) {
    if (extension.critical && std::count(std::begin(kEnforcedExtensions),
                                         std::end(kEnforcedExtensions), extension.oid) == 0) {
      return Status(StatusCode::kUnimplemented,
                    cannot_check(outline.title() + " has the critical extension " +
                                 extension_name(extension.oid)));
    }
  }
  return invalid_argument(error_text(error));
}

// The library silently ignores these extensions unless they are critical.
std::string ignored_constraint(const Outline& outline) {
  if (outline.malformed) return cannot_check(outline.title() + " has an irregular encoding");
  for (const DerReader::Extension& extension : outline.extensions) {
    if (extension.oid == MBEDTLS_OID_NAME_CONSTRAINTS ||
        extension.oid == MBEDTLS_OID_POLICY_CONSTRAINTS) {
      return cannot_check(outline.title() + " has " + extension_name(extension.oid));
    }
  }
  return "";
}

std::string name_text(const mbedtls_x509_name& name) {
  std::array<char, 512> text{};
  const int size = mbedtls_x509_dn_gets(text.data(), text.size(), &name);
  return size > 0 ? std::string(text.data(), static_cast<size_t>(size)) : std::string();
}

int64_t unix_time(const mbedtls_x509_time& time) {
  std::tm parts = {.tm_sec = time.sec,
                   .tm_min = time.min,
                   .tm_hour = time.hour,
                   .tm_mday = time.day,
                   .tm_mon = time.mon - 1,
                   .tm_year = time.year - 1900};
  return timegm(&parts);
}

bool allows(const mbedtls_x509_crt& certificate, std::string_view usage) {
  return mbedtls_x509_crt_check_extended_key_usage(&certificate, usage.data(), usage.size()) == 0;
}

// mbed TLS 2.28 fills a table inside an elliptic-curve key on first use, without a lock. Using the
// key once before threads share it avoids the race.
void warm_up_verification(mbedtls_pk_context* key) {
  if (mbedtls_pk_can_do(key, MBEDTLS_PK_ECDSA) == 0) return;
  keep_multiples(key);
  // Well-formed (r = s = 1) but wrong, which is detected only after the multiplication.
  constexpr std::array<unsigned char, 8> kSignature = {0x30, 6, 2, 1, 1, 2, 1, 1};
  std::array<unsigned char, 32> hash;
  hash.fill(0x5a);
  static_cast<void>(mbedtls_pk_verify(key, MBEDTLS_MD_SHA256, hash.data(), hash.size(),
                                      kSignature.data(), kSignature.size()));
}

Status warm_up_signing(mbedtls_pk_context* key) {
  keep_multiples(key);
  const std::array<unsigned char, 32> hash{1};
  std::array<unsigned char, MBEDTLS_PK_SIGNATURE_MAX_SIZE> signature;
  size_t size = 0;
  const int error = sign_sha256(key, hash.data(), signature.data(), &size);
  return error == 0 ? Status() : invalid_argument("the key cannot sign: " + error_text(error));
}

}  // namespace

std::string cannot_check(const std::string& what) {
  return what + ", which " + library_name() + " cannot check" + kUseOpenSsl;
}

bool is_unknown_algorithm(int error) {
  const int code = high_level_error(error);
  return code == MBEDTLS_ERR_X509_UNKNOWN_SIG_ALG || code == MBEDTLS_ERR_PK_UNKNOWN_PK_ALG ||
         code == MBEDTLS_ERR_PK_UNKNOWN_NAMED_CURVE;
}

CertificateInfo describe(const mbedtls_x509_crt& certificate) {
  const Outline outline = read_outline(view(certificate.raw));
  CertificateInfo info;
  info.names.common_name = outline.subject.common_name;
  for (const mbedtls_x509_sequence* name = &certificate.subject_alt_names; name != nullptr;
       name = name->next) {
    if (name->buf.p == nullptr) continue;
    if (name->buf.tag == kDnsNameTag) info.names.dns_names.emplace_back(view(name->buf));
    if (name->buf.tag == kUriTag) info.names.uris.emplace_back(view(name->buf));
    if (name->buf.tag == kIpAddressTag) add_ip_address(view(name->buf), info.names);
  }
  info.names.serial_hex = serial_text(view(certificate.serial));
  info.subject = name_text(certificate.subject);
  info.issuer = name_text(certificate.issuer);
  info.issuer_id = outline.issuer.id;
  info.public_key = view(certificate.pk_raw);
  info.not_before_s = unix_time(certificate.valid_from);
  info.not_after_s = unix_time(certificate.valid_to);
  info.for_servers = allows(certificate, MBEDTLS_OID_SERVER_AUTH);
  info.for_clients = allows(certificate, MBEDTLS_OID_CLIENT_AUTH);
  info.unsupported = ignored_constraint(outline);
  return info;
}

std::unique_ptr<CertificateSet> CertificateSet::create(Role role) {
  start_library();  // prepare_sessions() reports a failure
  return std::make_unique<MbedTlsCertificates>(role);
}

Status MbedTlsCertificates::add(std::string_view der) {
  const int error = mbedtls_x509_crt_parse_der(chain.get(), octets(der), der.size());
  if (error != 0) return explain_rejection(der, error);
  mbedtls_x509_crt* added = chain.get();
  while (added->next != nullptr) added = added->next;
  certificates.push_back(describe(*added));
  if (role == Role::kTrustAnchors) warm_up_verification(&added->pk);
  return Status();
}

Status MbedTlsCertificates::set_key(const std::string& text) {
  // The size of PEM includes the terminating zero; that of DER does not.
  const bool pem = text.find("-----BEGIN ") != std::string::npos;
  const int error = parse_key(key.get(), octets(text), text.size() + (pem ? 1 : 0));
  if (error == MBEDTLS_ERR_PK_PASSWORD_REQUIRED) return invalid_argument(kKeyIsEncrypted);
  if (error != 0) return invalid_argument("not a private key: " + error_text(error));
  if (check_pair(&chain->pk, key.get()) != 0) {
    return Status(StatusCode::kFailedPrecondition, "private key does not match public key");
  }
  return warm_up_signing(key.get());
}

}  // namespace gatehouse::tls
