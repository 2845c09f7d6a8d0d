#include "member/auth/web_tokens.h"

#include <google/protobuf/util/json_util.h>

#include <cmath>
#include <limits>
#include <utility>

#include "common/codec/base64.h"
#include "common/codec/proto_struct.h"
#include "etcd/web_token.h"

namespace gatehouse::auth {

namespace {

using Object = google::protobuf::Struct;

std::optional<std::string> decode(std::string_view text) {
  if (text.find('=') != std::string_view::npos) return std::nullopt;
  Result<std::string> bytes = codec::base64_decode(text, codec::Base64Alphabet::kUrl);
  if (!bytes.ok()) return std::nullopt;
  return *std::move(bytes);
}

std::optional<Object> object_of(std::string_view text) {
  const std::optional<std::string> json = decode(text);
  Object object;
  if (!json || !google::protobuf::util::JsonStringToMessage(*json, &object).ok()) {
    return std::nullopt;
  }
  return object;
}

const google::protobuf::Value* find_field(const Object& object, const char* name) {
  const auto found = object.fields().find(name);
  return found == object.fields().end() ? nullptr : &found->second;
}

// `otherwise` where there is none, or 0; nothing where it is no number.
std::optional<double> time_of(const Object& claims, const char* name, double otherwise) {
  const google::protobuf::Value* value = find_field(claims, name);
  if (value == nullptr) return otherwise;
  if (!value->has_number_value()) return std::nullopt;
  return value->number_value() == 0 ? otherwise : value->number_value();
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
  const std::optional<Object> head = object_of(token.substr(0, first));
  const google::protobuf::Value* algorithm = head ? find_field(*head, "alg") : nullptr;
  // Ours alone: a public key must never be taken for a secret, nor "none" for a signature.
  if (!signature || algorithm == nullptr || algorithm->string_value() != options_.algorithm ||
      !signature_->verify(token.substr(0, second), *signature)) {
    return std::nullopt;
  }
  const std::optional<Object> object = object_of(token.substr(first + 1, second - first - 1));
  if (!object) return std::nullopt;
  const google::protobuf::Value* user = find_field(*object, "username");
  const google::protobuf::Value* revision = find_field(*object, "revision");
  const std::optional<double> begins = time_of(*object, "nbf", 0);
  const std::optional<double> ends =
      time_of(*object, "exp", std::numeric_limits<double>::infinity());
  if (user == nullptr || !user->has_string_value() || revision == nullptr ||
      !revision->has_number_value() || !begins || !ends) {
    return std::nullopt;
  }
  return Claims{{user->string_value(), whole(revision->number_value())}, *begins, *ends};
}

}  // namespace gatehouse::auth
