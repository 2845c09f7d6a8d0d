#include "ctl/client/tls.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <cstdint>
#include <utility>

#include "ctl/client/openssl.h"

namespace gatehouse::ctl {
namespace {

using openssl::next_certificate;
using openssl::OwnedBio;
using openssl::OwnedContext;
using openssl::OwnedSsl;
using openssl::OwnedX509;
using openssl::text_reader;

constexpr uint8_t kAlertRecordType = 21;  // RFC 8446 section 5.1
constexpr uint8_t kHandshakeRecordType = 22;
// As ALPN has them (RFC 7301): length, name.
constexpr std::string_view kAlpnHttp2 = "\x02h2";
constexpr std::string_view kAlpnHttp1 = "\x08http/1.1";

std::string library_error() {
  const char* why = ERR_reason_error_string(ERR_peek_last_error());
  return why == nullptr ? "unknown error" : why;
}

bool add_authorities(SSL_CTX* context, const std::string& pem) {
  const OwnedBio reader = text_reader(pem);
  size_t count = 0;
  bool only_roots = true;
  while (const OwnedX509 certificate = next_certificate(reader.get())) {
    X509_STORE_add_cert(SSL_CTX_get_cert_store(context), certificate.get());
    only_roots = only_roots && X509_self_signed(certificate.get(), 0) == 1;
    ++count;
  }
  // Then none of them is needed in the client's own chain, which takes a verification to build.
  if (only_roots) SSL_CTX_set_mode(context, SSL_MODE_NO_AUTO_CHAIN);
  return count > 0;
}

std::string ip_text(const ASN1_OCTET_STRING& address) {
  char text[INET6_ADDRSTRLEN] = "";
  const int family = ASN1_STRING_length(&address) == 4 ? AF_INET : AF_INET6;
  inet_ntop(family, ASN1_STRING_get0_data(&address), text, sizeof text);
  return text;
}

// "a, b": what the certificate is good for.
std::string valid_names(const X509* certificate) {
  std::string list;
  auto* names = static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr));
  for (int i = 0; i < sk_GENERAL_NAME_num(names); ++i) {
    const GENERAL_NAME* name = sk_GENERAL_NAME_value(names, i);
    std::string text;
    if (name->type == GEN_DNS) {
      text.assign(reinterpret_cast<const char*>(ASN1_STRING_get0_data(name->d.dNSName)),
                  static_cast<size_t>(ASN1_STRING_length(name->d.dNSName)));
    } else if (name->type == GEN_IPADD) {
      text = ip_text(*name->d.iPAddress);
    }
    if (!text.empty()) list += (list.empty() ? "" : ", ") + text;
  }
  GENERAL_NAMES_free(names);
  return list;
}

std::string date_text(const ASN1_TIME* time) {
  const OwnedBio text(BIO_new(BIO_s_mem()));
  ASN1_TIME_print(text.get(), time);
  char* bytes = nullptr;
  const long size = BIO_get_mem_data(text.get(), &bytes);
  return std::string(bytes, static_cast<size_t>(size));
}

std::string name_text(const X509_NAME* name) {
  const OwnedBio text(BIO_new(BIO_s_mem()));
  X509_NAME_print_ex(text.get(), name, 0, XN_FLAG_ONELINE & ~ASN1_STRFLGS_ESC_MSB);
  char* bytes = nullptr;
  const long size = BIO_get_mem_data(text.get(), &bytes);
  return std::string(bytes, static_cast<size_t>(size));
}

// Why the server's certificate is refused.
std::string refusal(const X509* leaf, long result, const std::string& host) {
  if (leaf != nullptr) {
    switch (result) {
      case X509_V_ERR_HOSTNAME_MISMATCH:
      case X509_V_ERR_IP_ADDRESS_MISMATCH: {
        const std::string names = valid_names(leaf);
        return "certificate is valid for " + (names.empty() ? "no host" : names) + ", not " + host;
      }
      case X509_V_ERR_CERT_HAS_EXPIRED:
        return "certificate has expired or is not yet valid: not after " +
               date_text(X509_get0_notAfter(leaf));
      case X509_V_ERR_CERT_NOT_YET_VALID:
        return "certificate has expired or is not yet valid: not before " +
               date_text(X509_get0_notBefore(leaf));
      case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
      case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
      case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
      case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
      case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
        return "certificate signed by unknown authority: " + name_text(X509_get_issuer_name(leaf));
      default:
        break;
    }
  }
  return std::string("certificate is refused: ") + X509_verify_cert_error_string(result);
}

class OpenSslEngine final : public tls::Engine {
 public:
  OpenSslEngine(SSL_CTX* context, std::string host, std::string_view alpn, bool has_certificate)
      : host_(std::move(host)), has_certificate_(has_certificate), ssl_(SSL_new(context)) {
    in_ = BIO_new(BIO_s_mem());
    out_ = BIO_new(BIO_s_mem());
    BIO_set_mem_eof_return(in_, -1);     // nothing there is "later", not the end
    SSL_set_bio(ssl_.get(), in_, out_);  // takes them over
    SSL_set_connect_state(ssl_.get());
    SSL_set_app_data(ssl_.get(), this);
    SSL_set_alpn_protos(ssl_.get(), reinterpret_cast<const unsigned char*>(alpn.data()),
                        static_cast<unsigned>(alpn.size()));
    X509_VERIFY_PARAM* wanted = SSL_get0_param(ssl_.get());
    if (X509_VERIFY_PARAM_set1_ip_asc(wanted, host_.c_str()) != 1) {
      SSL_set_tlsext_host_name(ssl_.get(), host_.c_str());
      X509_VERIFY_PARAM_set1_host(wanted, host_.data(), host_.size());
    }
    (void)advance().ok();  // the first message
  }

  // SSL_CTX_set_verify()'s. A refused certificate is not the connection's: it is gone after this.
  static int on_verified(int trusted, X509_STORE_CTX* chain) {
    if (trusted == 0) {
      auto* const ssl = static_cast<SSL*>(
          X509_STORE_CTX_get_ex_data(chain, SSL_get_ex_data_X509_STORE_CTX_idx()));
      X509* const leaf = X509_STORE_CTX_get0_cert(chain);
      X509_up_ref(leaf);
      static_cast<OpenSslEngine*>(SSL_get_app_data(ssl))->refused_.reset(leaf);
    }
    return trusted;
  }

  Status feed(std::string_view ciphertext) override {
    if (!failure_.ok() || peer_closed_ || ciphertext.empty()) return failure_;
    if (!std::exchange(seen_input_, true)) {
      const auto type = static_cast<uint8_t>(ciphertext[0]);
      if (type != kHandshakeRecordType && type != kAlertRecordType) {
        return fail("tls: first record does not look like a TLS handshake");
      }
    }
    BIO_write(in_, ciphertext.data(), static_cast<int>(ciphertext.size()));
    return advance();
  }

  Status end_of_input() override {
    if (!failure_.ok() || peer_closed_) return failure_;
    return fail(established_ ? "tls: connection closed by the peer without close_notify"
                             : "tls: connection closed by the peer during the handshake");
  }

  Status write(std::string_view plaintext) override {
    if (!failure_.ok()) return failure_;
    ERR_clear_error();
    size_t written = 0;
    if (SSL_write_ex(ssl_.get(), plaintext.data(), plaintext.size(), &written) == 1) return {};
    return fail("tls: " + library_error());
  }

  void close_notify() override {
    if (failure_.ok()) SSL_shutdown(ssl_.get());
  }

  void take_plaintext(std::string& to) override {
    if (to.empty()) {
      std::swap(to, plaintext_);
    } else {
      to += plaintext_;
    }
    plaintext_.clear();
  }

  void take_output(std::string& to) override {
    char* bytes = nullptr;
    const long size = BIO_get_mem_data(out_, &bytes);
    to.append(bytes, static_cast<size_t>(size));
    BIO_reset(out_);
  }

  bool handshake_done() const override { return established_; }
  bool peer_closed() const override { return peer_closed_; }
  std::string_view alpn() const override {
    const unsigned char* name = nullptr;
    unsigned size = 0;
    SSL_get0_alpn_selected(ssl_.get(), &name, &size);
    return {reinterpret_cast<const char*>(name), size};
  }
  const tls::PeerCertificate* peer_certificate() const override { return nullptr; }

 private:
  // Goes on with what came in: the handshake, then the plaintext.
  Status advance() {
    ERR_clear_error();
    if (!established_) {
      const int result = SSL_do_handshake(ssl_.get());
      if (result != 1) return wants_more(result) ? Status() : fail(reason());
      established_ = true;
    }
    char piece[16384];  // a record's most
    size_t size = 0;
    while (SSL_read_ex(ssl_.get(), piece, sizeof piece, &size) == 1) plaintext_.append(piece, size);
    if (wants_more(0)) return {};
    if (SSL_get_shutdown(ssl_.get()) & SSL_RECEIVED_SHUTDOWN && ERR_peek_error() == 0) {
      peer_closed_ = true;
      return {};
    }
    return fail(reason());
  }

  bool wants_more(int result) const {
    return SSL_get_error(ssl_.get(), result) == SSL_ERROR_WANT_READ;
  }

  std::string reason() const {
    const int code = ERR_GET_REASON(ERR_peek_last_error());
    if (code == SSL_R_CERTIFICATE_VERIFY_FAILED) {
      return "tls: " + refusal(refused_.get(), SSL_get_verify_result(ssl_.get()), host_);
    }
    if (code < SSL_AD_REASON_OFFSET) return "tls: " + library_error();
    const int alert = code - SSL_AD_REASON_OFFSET;
    std::string text = "remote error: tls: ";
    // OpenSSL 3.0 has no words for this one.
    text += alert == TLS13_AD_CERTIFICATE_REQUIRED ? "certificate required"
                                                   : SSL_alert_desc_string_long(alert);
    if (!has_certificate_) text += " (no --cert was given)";
    return text;
  }

  Status fail(std::string why) {
    failure_ = unavailable(std::move(why));
    return failure_;
  }

  const std::string host_;
  const bool has_certificate_;
  const OwnedSsl ssl_;
  BIO* in_ = nullptr;  // ssl_'s
  BIO* out_ = nullptr;
  bool seen_input_ = false;
  bool established_ = false;
  bool peer_closed_ = false;
  Status failure_;
  std::string plaintext_;
  OwnedX509 refused_;
};

}  // namespace

struct TlsContext::Impl {
  OwnedContext context;
  bool has_certificate = false;
  std::string server_name;
};

TlsContext::TlsContext(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
TlsContext::~TlsContext() = default;

Result<std::shared_ptr<const TlsContext>> TlsContext::create(const Credentials& credentials) {
  openssl::start();
  auto impl = std::make_unique<Impl>();
  impl->context.reset(SSL_CTX_new(TLS_client_method()));
  SSL_CTX* context = impl->context.get();
  if (context == nullptr) return internal_error("tls: " + library_error());
  SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
  if (credentials.verify) {
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, OpenSslEngine::on_verified);
    // Any certificate of the file is one to trust, as with Go.
    X509_STORE_set_flags(SSL_CTX_get_cert_store(context), X509_V_FLAG_PARTIAL_CHAIN);
    if (credentials.ca.empty()) {
      SSL_CTX_set_default_verify_paths(context);  // read when they are needed
    } else if (!add_authorities(context, credentials.ca)) {
      return invalid_argument("tls: failed to find any PEM data in the file of authorities");
    }
  }
  impl->server_name = credentials.server_name;
  impl->has_certificate = credentials.own != nullptr;
  if (impl->has_certificate && !credentials.own->use(context)) {
    return invalid_argument("tls: the client's certificate cannot be used: " + library_error());
  }
  return std::shared_ptr<const TlsContext>(new TlsContext(std::move(impl)));
}

Result<std::unique_ptr<tls::Engine>> TlsContext::connect(const std::string& server_name,
                                                         Protocol protocol) const {
  std::string name = impl_->server_name.empty() ? server_name : impl_->server_name;
  if (name.empty()) name = "localhost";  // a Unix socket
  return std::unique_ptr<tls::Engine>(std::make_unique<OpenSslEngine>(
      impl_->context.get(), std::move(name), protocol == Protocol::kHttp2 ? kAlpnHttp2 : kAlpnHttp1,
      impl_->has_certificate));
}

bool takes_tls(std::string_view endpoint, const Credentials& tls) {
  if (endpoint.starts_with("https://") || endpoint.starts_with("unixs:")) return true;
  return tls.use && !endpoint.starts_with("http://");
}

}  // namespace gatehouse::ctl
