#include "common/tls/openssl/path.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "common/tls/names.h"
#include "common/tls/openssl/certificates.h"

namespace gatehouse::tls {
namespace {

// Bound the work that an unauthenticated peer can cause with many certificates of one name.
constexpr int kMaxCandidateIssuers = 32;
constexpr size_t kMaxAlternativeLength = 8;

using X509Stack = STACK_OF(X509);
void free_stack(X509Stack* stack) { sk_X509_pop_free(stack, X509_free); }
using OwnedStack = Handle<X509Stack, free_stack>;

Refusal refusal_of(int error) {
  switch (error) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return Refusal::kExpired;
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return Refusal::kNotYetValid;
    case X509_V_ERR_EE_KEY_TOO_SMALL:
    case X509_V_ERR_CA_KEY_TOO_SMALL:
    case X509_V_ERR_CA_MD_TOO_WEAK:
      return Refusal::kWeak;
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:
    case X509_V_ERR_INVALID_CA:
      return Refusal::kUnknownAuthority;
    default:
      return Refusal::kInvalid;
  }
}

void report(int error, X509* certificate, Verifier& verifier) {
  const CertificateInfo info = describe(certificate);
  const bool by_name =
      error == X509_V_ERR_PERMITTED_VIOLATION || error == X509_V_ERR_EXCLUDED_VIOLATION;
  verifier.refuse(refusal_of(error), info,
                  std::string("tls: certificate is refused: ") +
                      (by_name ? "nameConstraints: " : "") + X509_verify_cert_error_string(error) +
                      " (" + info.subject + ")");
}

// OpenSSL compares "*.example.com" with an excluded "a.example.com" as plain text.
bool wildcard_covers_excluded_name(const X509* leaf, const X509* authority) {
  const Handle<NAME_CONSTRAINTS, NAME_CONSTRAINTS_free> constraints(static_cast<NAME_CONSTRAINTS*>(
      X509_get_ext_d2i(authority, NID_name_constraints, nullptr, nullptr)));
  if (!constraints) return false;
  const PeerCertificate names = read_names(leaf);
  for (int i = 0; i < sk_GENERAL_SUBTREE_num(constraints->excludedSubtrees); ++i) {
    const GENERAL_NAME* name = sk_GENERAL_SUBTREE_value(constraints->excludedSubtrees, i)->base;
    if (name->type == GEN_DNS && is_valid_for(names, view(name->d.dNSName))) return true;
  }
  return false;
}

Verifier validate(X509_STORE_CTX* attempt, Verifier verifier) {
  X509* const leaf = X509_STORE_CTX_get0_cert(attempt);
  if (X509_verify_cert(attempt) != 1) {
    X509* const culprit = X509_STORE_CTX_get_current_cert(attempt);
    report(X509_STORE_CTX_get_error(attempt), culprit != nullptr ? culprit : leaf, verifier);
    return verifier;
  }
  const X509Stack* const path = X509_STORE_CTX_get0_chain(attempt);
  for (int depth = sk_X509_num(path) - 1; depth > 0; --depth) {
    X509* const authority = sk_X509_value(path, depth);
    // OpenSSL lets a trust anchor without basicConstraints sign if its keyUsage allows that.
    if ((X509_get_extension_flags(authority) & (EXFLAG_CA | EXFLAG_V1)) == 0) {
      report(X509_V_ERR_INVALID_CA, authority, verifier);
    }
    if (wildcard_covers_excluded_name(leaf, authority)) {
      report(X509_V_ERR_EXCLUDED_VIOLATION, leaf, verifier);
    }
    verifier.check(describe(authority), false);
  }
  verifier.check(describe(leaf), true);
  return verifier;
}

bool names_issuer(const X509* certificate, const X509* issuer) {
  return X509_NAME_cmp(X509_get_issuer_name(certificate), X509_get_subject_name(issuer)) == 0;
}

// Ignores authority key identifiers, which go stale when a CA certificate is reissued.
int is_signed_by(X509_STORE_CTX* /*attempt*/, X509* certificate, X509* issuer) {
  EVP_PKEY* const key = X509_get0_pubkey(issuer);
  return names_issuer(certificate, issuer) && key != nullptr && X509_verify(certificate, key) == 1;
}

// OpenSSL takes a leaf with its issuer's name and no key identifiers for self-signed, and never
// looks for the issuer. It classifies a certificate once, so a copy is classified under another
// name. The signature is checked with the real name; if the classification is repeated, the leaf is
// refused.
Handle<X509, X509_free> copy_as_issued(X509* leaf) {
  if (!names_issuer(leaf, leaf)) return nullptr;
  Handle<X509, X509_free> copy(X509_dup(leaf));
  const Handle<X509_NAME, X509_NAME_free> empty(X509_NAME_new());
  if (!copy || !empty || X509_set_subject_name(copy.get(), empty.get()) != 1 ||
      X509_check_purpose(copy.get(), -1, 0) != 1 ||
      X509_set_subject_name(copy.get(), X509_get_subject_name(leaf)) != 1) {
    return nullptr;
  }
  return copy;
}

// OpenSSL commits to the first plausible issuer, whereas etcd tries them all. That matters while a
// CA is rotated under the same name or is cross-signed. This only enumerates paths: each one goes
// through the same validation as the first.
class PathSearch {
 public:
  PathSearch(X509_STORE_CTX* presented, const Verifier& unused)
      : presented_(presented), unused_(unused), path_{X509_STORE_CTX_get0_cert(presented)} {}

  // Extends the current path depth first, until one is accepted.
  std::optional<Verifier> run() {
    const OwnedStack anchors(
        X509_STORE_CTX_get1_certs(presented_, X509_get_issuer_name(path_.back())));
    for (int i = 0; i < sk_X509_num(anchors.get()); ++i) {
      X509* const anchor = sk_X509_value(anchors.get(), i);
      if (!continues_path(anchor)) continue;
      if (Verifier verdict = validate_with(anchor); verdict.accepts()) return verdict;
    }
    if (path_.size() == kMaxAlternativeLength) return std::nullopt;
    const X509Stack* const intermediates = X509_STORE_CTX_get0_untrusted(presented_);
    for (int i = 0; i < sk_X509_num(intermediates); ++i) {
      X509* const intermediate = sk_X509_value(intermediates, i);
      if (!continues_path(intermediate)) continue;
      path_.push_back(intermediate);
      if (std::optional<Verifier> verdict = run()) return verdict;
      path_.pop_back();
    }
    return std::nullopt;
  }

 private:
  bool continues_path(X509* issuer) {
    return names_issuer(path_.back(), issuer) &&
           std::find(path_.begin(), path_.end(), issuer) == path_.end() &&
           ++candidates_ <= kMaxCandidateIssuers &&
           is_signed_by(presented_, path_.back(), issuer) != 0;
  }

  Verifier validate_with(X509* anchor) const {
    const Handle<X509, X509_free> copy = copy_as_issued(path_.front());
    X509* const leaf = copy ? copy.get() : path_.front();
    const Handle<X509_STORE, X509_STORE_free> store(X509_STORE_new());
    const OwnedStack chain(sk_X509_new_null());
    const Handle<X509_STORE_CTX, X509_STORE_CTX_free> attempt(X509_STORE_CTX_new());
    if (!store || !chain || !attempt) return unused_;
    X509_STORE_set_check_issued(store.get(), is_signed_by);
    X509_STORE_add_cert(store.get(), anchor);
    for (X509* certificate : path_) X509_add_cert(chain.get(), certificate, X509_ADD_FLAG_UP_REF);
    if (X509_STORE_CTX_init(attempt.get(), store.get(), leaf, chain.get()) != 1 ||
        X509_VERIFY_PARAM_set1(X509_STORE_CTX_get0_param(attempt.get()),
                               X509_STORE_CTX_get0_param(presented_)) != 1) {
      return unused_;
    }
    return validate(attempt.get(), unused_);
  }

  X509_STORE_CTX* const presented_;
  const Verifier& unused_;
  std::vector<X509*> path_;  // the leaf first
  int candidates_ = 0;
};

}  // namespace

bool set_path_rules(X509_VERIFY_PARAM* rules) {
  // Every trusted certificate is an anchor, even an intermediate or a leaf.
  X509_VERIFY_PARAM_set_flags(rules, X509_V_FLAG_PARTIAL_CHAIN | X509_V_FLAG_POLICY_CHECK);
  // The common name is a user name, so DNS name constraints do not apply to it.
  X509_VERIFY_PARAM_set_hostflags(rules, X509_CHECK_FLAG_NEVER_CHECK_SUBJECT);
  // Verifier checks extended key usage. OpenSSL's purposes would also demand keyUsage bits and
  // Netscape types that etcd ignores, and would reject anyExtendedKeyUsage.
  return X509_VERIFY_PARAM_set_purpose(rules, X509_PURPOSE_ANY) == 1 &&
         X509_VERIFY_PARAM_add0_policy(rules, OBJ_nid2obj(NID_any_policy)) == 1;
}

Verifier verify_chain(X509_STORE_CTX* presented, const Verifier& unused) {
  ERR_set_mark();
  Verifier verdict = validate(presented, unused);
  if (!verdict.accepts() && verdict.refusal() != Refusal::kRevoked &&
      verdict.refusal() != Refusal::kName) {
    verdict = PathSearch(presented, unused).run().value_or(verdict);
  }
  // Errors left by abandoned paths would make SSL_get_error() report a failed handshake.
  ERR_pop_to_mark();
  return verdict;
}

}  // namespace gatehouse::tls
