#include "member/auth/web_tokens.h"

#include <cmath>
#include <limits>
#include <utility>

#include "common/codec/base64.h"
#include "common/codec/json_value.h"
#include "etcd/web_token.h"

namespace gatehouse::auth {

namespace {

std::optional<std::string> decode(std::string_view text) {
  if (text.find('=') != std::string_view::npos) return std::nullopt;
  Result<std::string> bytes = codec::base64_decode(text, codec::Base64Alphabet::kUrl);
  if (!bytes.ok()) return std::nullopt;
  return *std::move(bytes);
}

std::optional<codec::JsonValue> object_of(std::string_view text) {
  std::optional<std::string> json = decode(text);
  if (!json) return std::nullopt;
  Result<codec::JsonValue> object = codec::JsonValue::parse_object(*std::move(json));
  if (!object.ok()) return std::nullopt;
  return *std::move(object);
}

// Returns `otherwise` if the claim is absent or 0, and nothing if it is not a number.
std::optional<double> time_of(const codec::JsonValue& claims, std::string_view claim,
                              double otherwise) {
  std::optional<double> time = 0;
  claims.visit_members([&](std::string_view name, const codec::JsonValue& value) {
    if (name == claim) time = value.number();
  });
  return time == 0 ? otherwise : time;
}

uint64_t whole(double number) {
  constexpr double kTooMuch = 18446744073709551616.0;
  return number >= 0 && number < kTooMuch ? static_cast<uint64_t>(number) : 0;
}

}  // namespace

Result<std::unique_ptr<WebTokens>> WebTokens::open(const Options& options, Clock now) {
  Result<std::unique_ptr<tls::WebSignature>> signature =
      tls::WebSignature::open(options.algorithm, options.public_key_file, options.private_key_file);
  if (!signature.ok()) return signature.status();
  return std::unique_ptr<WebTokens>(new WebTokens(options, *std::move(signature), std::move(now)));
}

WebTokens::WebTokens(const Options& options, std::unique_ptr<tls::WebSignature> signature,
                     Clock now)
    : options_(options), signature_(std::move(signature)), now_(std::move(now)) {}

Result<std::string> WebTokens::issue(const Login& login) const {
  if (!signature_->can_sign()) {
    return Status(StatusCode::kUnknown, "auth: token signing attempted with verify-only key");
  }
  const double ends = now_() + std::chrono::duration<double>(options_.ttl).count();
  const std::string text = etcd::web_token_text(
      options_.algorithm, {login.user, login.revision, static_cast<int64_t>(ends)});
  const Result<std::string> signature = signature_->sign(text);
  if (!signature.ok()) return signature.status();
  return etcd::signed_web_token(text, *signature);
}

std::optional<WebTokens::Login> WebTokens::find(std::string_view token) const {
  std::optional<Claims> claims;
  {
    const ReaderLock lock(mutex_);
    const auto found = known_.find(token);
    if (found != known_.end()) claims = found->second;
  }
  if (!claims) {
    claims = verify(token);
    if (!claims) return std::nullopt;
    const WriterLock lock(mutex_);
    if (known_.size() >= kMaxKnown) known_.clear();
    known_.emplace(token, *claims);
  }
  const double now = now_();
  if (now < claims->begins || now >= claims->ends) return std::nullopt;
  return std::move(claims->login);
}

std::optional<WebTokens::Claims> WebTokens::verify(std::string_view token) const {
  const size_t first = token.find('.');
  const size_t second = first == std::string_view::npos ? first : token.find('.', first + 1);
  if (second == std::string_view::npos) return std::nullopt;
  const std::optional<std::string> signature = decode(token.substr(second + 1));
  const std::optional<codec::JsonValue> head = object_of(token.substr(0, first));
  // Only the configured algorithm is accepted. Otherwise a public key could be used as a secret, or
  // "none" as a signature.
  if (!signature || !head || (*head)["alg"].text() != options_.algorithm ||
      !signature_->verify(token.substr(0, second), *signature)) {
    return std::nullopt;
  }
  const std::optional<codec::JsonValue> object =
      object_of(token.substr(first + 1, second - first - 1));
  if (!object) return std::nullopt;
  const codec::JsonValue user = (*object)["username"];
  const std::optional<double> revision = (*object)["revision"].number();
  const std::optional<double> begins = time_of(*object, "nbf", 0);
  const std::optional<double> ends =
      time_of(*object, "exp", std::numeric_limits<double>::infinity());
  if (!user.is_string() || !revision || !begins || !ends) return std::nullopt;
  return Claims{{user.text(), whole(*revision)}, *begins, *ends};
}

}  // namespace gatehouse::auth
