#include "common/tls/verifier.h"

#include <algorithm>

#include "common/codec/rfc3339.h"
#include "common/tls/names.h"

namespace gatehouse::tls {

void Verifier::check(const CertificateInfo& certificate, bool leaf) {
  const CertificateId id{certificate.issuer_id, certificate.names.serial_hex, certificate.subject,
                         certificate.public_key};
  if (const Status status = check_revocation(id, context_->credentials.revoked); !status.ok()) {
    refuse(Refusal::kRevoked, certificate, status.message());
  }
  if (context_->credentials.latest_revoked != nullptr) chain_.push_back(id);
  // As in etcd, the extended key usage of a CA limits everything below it.
  if (!(context_->server ? certificate.for_clients : certificate.for_servers)) {
    refuse(Refusal::kUsage, certificate);
  }
  if (!certificate.unsupported.empty()) {
    refuse(Refusal::kInvalid, certificate, "tls: " + certificate.unsupported);
  }
  if (!leaf) return;
  checked_leaf_ = true;
  leaf_ = {certificate.subject, certificate.not_before_s, certificate.not_after_s};
  if (!host_.empty()) leaf_.name.append(" at ").append(host_);
  check_names(certificate);
}

void Verifier::check_names(const CertificateInfo& leaf) {
  const PeerCertificate& names = leaf.names;
  if (!context_->server) {
    if (!is_valid_for(names, host_)) refuse(Refusal::kName, leaf, mismatch_text(names, host_));
    return;
  }
  const std::vector<std::string>& allowed = context_->allowed_cn;
  if (!allowed.empty() &&
      std::find(allowed.begin(), allowed.end(), names.common_name) == allowed.end()) {
    refuse(Refusal::kName, leaf,
           "tls: client certificate authentication failed: common name \"" + names.common_name +
               "\" is not allowed");
  }
  const std::vector<std::string>& hosts = context_->allowed_hostname;
  if (!hosts.empty() && std::none_of(hosts.begin(), hosts.end(), [&](const std::string& host) {
        return is_valid_for(names, host);
      })) {
    refuse(Refusal::kName, leaf,
           "tls: client certificate authentication failed: not valid for an allowed host name");
  }
}

void Verifier::refuse(Refusal why, const CertificateInfo& certificate, const std::string& detail) {
  if (why <= refusal_) return;
  refusal_ = why;
  const std::string subject = certificate.subject.empty() ? "" : " (" + certificate.subject + ")";
  const std::string dates = "tls: certificate has expired or is not yet valid: ";
  switch (why) {
    case Refusal::kExpired:
      message_ = dates + "not after " +
                 codec::format_rfc3339(std::chrono::seconds(certificate.not_after_s)) + subject;
      break;
    case Refusal::kNotYetValid:
      message_ = dates + "not before " +
                 codec::format_rfc3339(std::chrono::seconds(certificate.not_before_s)) + subject;
      break;
    case Refusal::kUnknownAuthority:
      message_ = "tls: certificate signed by unknown authority";
      if (!certificate.issuer.empty()) message_ += " (issuer " + certificate.issuer + ")";
      break;
    case Refusal::kUsage:
      message_ = std::string("tls: certificate is not for use by ") +
                 (context_->server ? "clients" : "servers") + " (key usage)" + subject;
      break;
    case Refusal::kWeak:
      message_ = "tls: certificate has a key or signature that is too weak or not supported";
      break;
    default:
      message_ = detail;
  }
}

Status Verifier::error() const {
  return Status(StatusCode::kUnauthenticated,
                message_.empty() ? "tls: certificate cannot be verified" : message_);
}

}  // namespace gatehouse::tls
