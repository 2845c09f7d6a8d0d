#include "etcd/web_token.h"

#include <utility>

#include "common/codec/base64.h"
#include "common/codec/json_writer.h"

namespace gatehouse::etcd {
namespace {

std::string encode_part(std::string_view bytes) {
  return codec::base64_encode(bytes, codec::Base64Alphabet::kUrl, codec::Base64Padding::kUnpadded);
}

}  // namespace

std::string web_token_text(std::string_view algorithm, const WebTokenClaims& claims) {
  codec::JsonWriter json;
  json.begin_object().field("alg", algorithm).field("typ", "JWT");
  const std::string header = encode_part(json.end_object().take());
  json.begin_object().field("exp", claims.ends_s).field("revision", claims.revision);
  return header + '.' + encode_part(json.field("username", claims.user).end_object().take());
}

std::string signed_web_token(std::string text, std::string_view signature) {
  return std::move(text) + '.' + encode_part(signature);
}

}  // namespace gatehouse::etcd
