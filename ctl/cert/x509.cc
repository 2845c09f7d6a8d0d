#include "ctl/cert/x509.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <cctype>
#include <ctime>

#include "common/codec/rfc3339.h"
#include "common/tls/credentials.h"
#include "common/tls/names.h"

namespace gatehouse::ctl::cert {
namespace {

constexpr int kBackdateSeconds = 3600;
constexpr int kSerialBits = 127;

template <typename T, typename Free>
std::unique_ptr<T, Free> allocated(T* object, Free release) {
  CHECK(object != nullptr);
  return {object, release};
}

const unsigned char* octets_of(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}

std::string contents_of(BIO* memory) {
  std::string text(BIO_ctrl_pending(memory), '\0');
  BIO_read(memory, text.data(), static_cast<int>(text.size()));
  return text;
}

bool is_dns_name(std::string_view name) {
  if (name.starts_with("*.")) name.remove_prefix(2);
  const auto allowed = [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '-' || c == '_' || c == '.';
  };
  // Digits and dots alone are a mistyped address.
  return name.find_first_not_of("0123456789.") != std::string_view::npos && name.front() != '.' &&
         name.back() != '.' && name.find("..") == std::string_view::npos &&
         std::all_of(name.begin(), name.end(), allowed);
}

Result<std::string> alternative_names(const std::vector<std::string>& hosts) {
  std::string names;
  for (const std::string& host : hosts) {
    const bool numeric = !tls::canonical_ip(host).empty();
    if (!numeric && !is_dns_name(host)) {
      return invalid_argument("--hosts: \"" + host +
                              "\" is not an IP address or DNS name; omit any scheme and port");
    }
    names.append(names.empty() ? "" : ",").append(numeric ? "IP:" : "DNS:").append(host);
  }
  return names;
}

// 0 unless the validity is a whole number of days, with or without backdating.
int whole_days_of(const X509* certificate) {
  int days = 0;
  int seconds = 0;
  ASN1_TIME_diff(&days, &seconds, X509_get0_notBefore(certificate),
                 X509_get0_notAfter(certificate));
  return seconds == 0 || seconds == kBackdateSeconds ? std::max(days, 0) : 0;
}

const EVP_MD* digest_for(const EVP_PKEY* key) {
  return EVP_PKEY_is_a(key, "ED25519") == 1 ? nullptr : EVP_sha256();
}

Result<Certificate> sign(X509* draft, const Signer& signer, int days) {
  const X509* const issuer = signer.certificate ? signer.certificate.get() : draft;
  const auto serial = allocated(BN_new(), BN_free);
  CHECK(BN_rand(serial.get(), kSerialBits, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1);
  CHECK(BN_to_ASN1_INTEGER(serial.get(), X509_get_serialNumber(draft)) != nullptr);
  CHECK(X509_set_version(draft, X509_VERSION_3) == 1);
  CHECK(X509_set_issuer_name(draft, X509_get_subject_name(issuer)) == 1);
  std::time_t now = std::time(nullptr);
  CHECK(X509_time_adj_ex(X509_getm_notBefore(draft), 0, -kBackdateSeconds, &now) != nullptr);
  CHECK(X509_time_adj_ex(X509_getm_notAfter(draft), days, 0, &now) != nullptr);
  if (ASN1_TIME_compare(X509_get0_notAfter(draft), X509_get0_notAfter(issuer)) > 0) {
    CHECK(X509_set1_notAfter(draft, X509_get0_notAfter(issuer)) == 1);
    // A renewal must not take the shortened validity for the requested one.
    if (whole_days_of(draft) != 0) {
      CHECK(X509_time_adj_ex(X509_getm_notBefore(draft), 0, -kBackdateSeconds - 1, &now) !=
            nullptr);
    }
  }
  EVP_PKEY* const key = signer.key.get();
  if (X509_sign(draft, key, digest_for(key)) <= 0) {
    return invalid_argument("cannot sign with the CA's key; use an RSA, ECDSA or Ed25519 key");
  }
  return Certificate(allocated(X509_dup(draft), X509_free));
}

Status verify_for(int purpose, const Chain& chain, const Chain& anchors) {
  const auto store = allocated(X509_STORE_new(), X509_STORE_free);
  for (const Certificate& each : anchors) CHECK(X509_STORE_add_cert(store.get(), each.get()) == 1);
  const auto presented = allocated(sk_X509_new_null(), [](auto* stack) { sk_X509_free(stack); });
  for (const Certificate& each : chain) CHECK(sk_X509_push(presented.get(), each.get()) > 0);
  const auto context = allocated(X509_STORE_CTX_new(), X509_STORE_CTX_free);
  CHECK(X509_STORE_CTX_init(context.get(), store.get(), chain.front().get(), presented.get()) == 1);
  X509_STORE_CTX_set_flags(context.get(), X509_V_FLAG_PARTIAL_CHAIN);
  if (purpose != 0) CHECK(X509_STORE_CTX_set_purpose(context.get(), purpose) == 1);
  if (X509_verify_cert(context.get()) == 1) return {};
  return invalid_argument(
      std::string(X509_STORE_CTX_get_error_depth(context.get()) > 0 ? "its CA: " : "") +
      X509_verify_cert_error_string(X509_STORE_CTX_get_error(context.get())));
}

}  // namespace

Key generate_key() {
  return allocated(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"), EVP_PKEY_free);
}

Result<Key> parse_key(std::string_view text) {
  for (const char* label : {"PRIVATE KEY", "EC PRIVATE KEY", "RSA PRIVATE KEY"}) {
    for (const std::string& block : tls::der_blocks(text, label)) {
      const unsigned char* at = octets_of(block);
      EVP_PKEY* const key = d2i_AutoPrivateKey(nullptr, &at, static_cast<long>(block.size()));
      if (key != nullptr) return Key(key, EVP_PKEY_free);
    }
  }
  return invalid_argument(text.find("ENCRYPTED") != std::string_view::npos
                              ? "the key is encrypted; decrypt it with openssl pkey -in FILE"
                              : "no private key in PEM or DER format");
}

Result<Chain> parse_chain(std::string_view text) {
  Chain chain;
  const std::vector<std::string> blocks = tls::der_blocks(text, "CERTIFICATE");
  for (const std::string& block : blocks) {
    const unsigned char* at = octets_of(block);
    X509* const parsed = d2i_X509(nullptr, &at, static_cast<long>(block.size()));
    if (parsed != nullptr) chain.emplace_back(parsed, X509_free);
  }
  if (chain.empty()) return invalid_argument("no certificate in PEM or DER format");
  if (chain.size() < blocks.size()) return invalid_argument("one of its certificates is damaged");
  return chain;
}

std::string to_pem(const Key& key) {
  const auto out = allocated(BIO_new(BIO_s_mem()), BIO_free);
  CHECK(PEM_write_bio_PrivateKey(out.get(), key.get(), nullptr, nullptr, 0, nullptr, nullptr) == 1);
  return contents_of(out.get());
}

std::string to_pem(const Chain& chain) {
  const auto out = allocated(BIO_new(BIO_s_mem()), BIO_free);
  for (const Certificate& each : chain) CHECK(PEM_write_bio_X509(out.get(), each.get()) == 1);
  return contents_of(out.get());
}

Result<Certificate> create(const Profile& profile, const Key& key, const Signer& signer, int days) {
  const Result<std::string> names = alternative_names(profile.hosts);
  if (!names.ok()) return names.status();
  const auto draft = allocated(X509_new(), X509_free);
  CHECK(X509_set_pubkey(draft.get(), key.get()) == 1);
  const auto add_field = [&](const char* field, std::string_view value) {
    return X509_NAME_add_entry_by_txt(X509_get_subject_name(draft.get()), field, MBSTRING_UTF8,
                                      octets_of(value), static_cast<int>(value.size()), -1, 0) == 1;
  };
  CHECK(add_field("O", "Gatehouse") && add_field("OU", profile.unit));
  if (!profile.common_name.empty() && !add_field("CN", profile.common_name)) {
    return invalid_argument("a user name in a certificate must be at most 64 characters of UTF-8");
  }

  X509V3_CTX context{};
  X509V3_set_ctx(&context, signer.certificate.get(), draft.get(), nullptr, nullptr, 0);
  const auto extend = [&](int id, const char* value) {
    const auto extension =
        allocated(X509V3_EXT_conf_nid(nullptr, &context, id, value), X509_EXTENSION_free);
    CHECK(X509_add_ext(draft.get(), extension.get(), -1) == 1);
  };
  extend(NID_subject_key_identifier, "hash");
  if (signer.certificate && X509_get0_subject_key_id(signer.certificate.get()) != nullptr) {
    extend(NID_authority_key_identifier, "keyid");
  }
  if (profile.use == Profile::Use::kAuthority) {
    extend(NID_basic_constraints, "critical,CA:TRUE,pathlen:0");
    extend(NID_key_usage, "critical,keyCertSign,cRLSign");
  } else {
    extend(NID_basic_constraints, "critical,CA:FALSE");
    extend(NID_key_usage, "critical,digitalSignature");
    extend(NID_ext_key_usage,
           profile.use == Profile::Use::kClient ? "clientAuth" : "serverAuth,clientAuth");
  }
  if (!names->empty()) extend(NID_subject_alt_name, names->c_str());
  return sign(draft.get(), signer, days);
}

Result<Certificate> reissue(const Certificate& old, const Signer& signer, int days) {
  const auto draft = allocated(X509_new(), X509_free);
  if (X509_set_pubkey(draft.get(), X509_get0_pubkey(old.get())) != 1) {
    return invalid_argument("its key type is not supported");
  }
  CHECK(X509_set_subject_name(draft.get(), X509_get_subject_name(old.get())) == 1);
  for (int i = 0; i < X509_get_ext_count(old.get()); ++i) {
    CHECK(X509_add_ext(draft.get(), X509_get_ext(old.get(), i), -1) == 1);
  }
  return sign(draft.get(), signer, days);
}

Result<std::string> extend_revocation_list(std::string_view previous, const Chain& revoked,
                                           const Signer& signer) {
  EVP_PKEY* const key = signer.key.get();
  const unsigned char* at = octets_of(previous);
  const std::unique_ptr<X509_CRL, decltype(&X509_CRL_free)> list(
      previous.empty() ? X509_CRL_new()
                       : d2i_X509_CRL(nullptr, &at, static_cast<long>(previous.size())),
      X509_CRL_free);
  if (!list || (!previous.empty() && X509_CRL_verify(list.get(), key) != 1)) {
    return invalid_argument("not a revocation list of this CA in DER format; restore it");
  }
  const auto now = allocated(ASN1_TIME_set(nullptr, std::time(nullptr)), ASN1_TIME_free);
  CHECK(X509_CRL_set_version(list.get(), X509_CRL_VERSION_2) == 1);
  CHECK(X509_CRL_set_issuer_name(list.get(), X509_get_subject_name(signer.certificate.get())) == 1);
  CHECK(X509_CRL_set1_lastUpdate(list.get(), now.get()) == 1);
  for (const Certificate& each : revoked) {
    ASN1_INTEGER* const serial = X509_get_serialNumber(each.get());
    if (X509_CRL_get0_by_serial(list.get(), nullptr, serial) != 0) continue;
    auto entry = allocated(X509_REVOKED_new(), X509_REVOKED_free);
    CHECK(X509_REVOKED_set_serialNumber(entry.get(), serial) == 1);
    CHECK(X509_REVOKED_set_revocationDate(entry.get(), now.get()) == 1);
    CHECK(X509_CRL_add0_revoked(list.get(), entry.release()) == 1);
  }
  if (X509_CRL_sign(list.get(), key, digest_for(key)) <= 0) {
    return invalid_argument("cannot sign with the CA's key");
  }
  const auto out = allocated(BIO_new(BIO_s_mem()), BIO_free);
  CHECK(i2d_X509_CRL_bio(out.get(), list.get()) == 1);
  return contents_of(out.get());
}

Result<std::vector<std::string>> revoked_serials(std::string_view der) {
  const unsigned char* at = octets_of(der);
  const std::unique_ptr<X509_CRL, decltype(&X509_CRL_free)> list(
      d2i_X509_CRL(nullptr, &at, static_cast<long>(der.size())), X509_CRL_free);
  if (!list) return invalid_argument("not a revocation list in DER format; restore it");
  const auto* const entries = X509_CRL_get_REVOKED(list.get());
  std::vector<std::string> serials;
  for (int i = 0; i < sk_X509_REVOKED_num(entries); ++i) {
    const auto out = allocated(BIO_new(BIO_s_mem()), BIO_free);
    i2a_ASN1_INTEGER(out.get(), X509_REVOKED_get0_serialNumber(sk_X509_REVOKED_value(entries, i)));
    serials.push_back(contents_of(out.get()));
  }
  return serials;
}

Status verify(const Chain& chain, const Chain& anchors) {
  const uint32_t uses =
      is_authority(chain.front()) ? 0 : X509_get_extended_key_usage(chain.front().get());
  if ((uses & XKU_SSL_SERVER) != 0) {
    GATEHOUSE_RETURN_IF_ERROR(verify_for(X509_PURPOSE_SSL_SERVER, chain, anchors));
  }
  return verify_for((uses & XKU_SSL_CLIENT) != 0 ? X509_PURPOSE_SSL_CLIENT : 0, chain, anchors);
}

bool is_signed_by(const Certificate& certificate, const Certificate& issuer) {
  return X509_NAME_cmp(X509_get_issuer_name(certificate.get()),
                       X509_get_subject_name(issuer.get())) == 0 &&
         X509_verify(certificate.get(), X509_get0_pubkey(issuer.get())) == 1;
}

bool has_key(const Certificate& certificate, const Key& key) {
  return X509_check_private_key(certificate.get(), key.get()) == 1;
}

bool is_authority(const Certificate& certificate) { return X509_check_ca(certificate.get()) == 1; }

std::string describe(const Certificate& certificate) {
  ERR_clear_error();
  const auto parsed =
      tls::readable_certificates(to_pem(Chain{certificate}), tls::CertificateSet::Role::kIdentity);
  if (parsed->certificates.empty()) return "not usable for TLS";
  const tls::CertificateInfo& info = parsed->certificates.front();
  std::string text = info.names.common_name.empty() ? "no user" : "user " + info.names.common_name;
  if (is_authority(certificate)) text = "CA " + info.subject;
  const char* separator = "; hosts ";
  for (const auto* hosts : {&info.names.ip_addresses, &info.names.dns_names}) {
    for (const std::string& host : *hosts) text.append(std::exchange(separator, ",")).append(host);
  }
  const std::string expiry = codec::format_rfc3339(std::chrono::seconds(info.not_after_s));
  return text + "; serial " + info.names.serial_hex + "; expires " +
         expiry.substr(0, expiry.find('T'));
}

int days_issued_for(const Certificate& certificate) { return whole_days_of(certificate.get()); }

int days_left(const Certificate& certificate) {
  int days = 0;
  int seconds = 0;
  ASN1_TIME_diff(&days, &seconds, nullptr, X509_get0_notAfter(certificate.get()));
  return days;
}

}  // namespace gatehouse::ctl::cert
