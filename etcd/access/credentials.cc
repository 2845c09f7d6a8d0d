#include "etcd/access/credentials.h"

#include <strings.h>

#include <algorithm>
#include <optional>

#include "common/rpc/server.h"
#include "common/web/browsers.h"
#include "etcd/errors.h"

namespace gatehouse::etcd {
namespace {

using HeaderValue = std::optional<std::string_view>;

constexpr std::string_view kBearerScheme = "Bearer ";

// HTTP's authentication schemes are case-insensitive.
HeaderValue after_scheme(HeaderValue value, std::string_view scheme) {
  if (!value || value->size() < scheme.size() ||
      strncasecmp(value->data(), scheme.data(), scheme.size()) != 0) {
    return std::nullopt;
  }
  return value->substr(std::min(value->find_first_not_of(' ', scheme.size()), value->size()));
}

Credentials resolve(HeaderValue token, HeaderValue authorization, const env::PeerInfo& peer) {
  if (!token) {
    if (const HeaderValue pair = after_scheme(authorization, "Basic ")) {
      return {Credentials::Kind::kPassword, *pair};
    }
    token = authorization;
  }
  if (token) {
    // In gRPC metadata, etcd accepts this spelling only.
    if (token->starts_with(kBearerScheme)) token->remove_prefix(kBearerScheme.size());
    return {Credentials::Kind::kToken, *token};
  }
  if (!peer.certificate_verified) return {};
  return {Credentials::Kind::kCertificate, peer.certificate_common_name};
}

bool mentions(std::string_view message, const errors::Error& error) {
  return message.find(error.text.substr(errors::kPrefix.size())) != std::string_view::npos;
}

}  // namespace

Credentials credentials_of(const rpc::Metadata& metadata, const env::PeerInfo& peer) {
  return resolve(rpc::find(metadata, "token"), rpc::find(metadata, "authorization"), peer);
}

Credentials credentials_of(const http::ServerStream& stream) {
  return credentials_of(stream.request(), stream.peer());
}

Credentials credentials_of(const http::RequestHead& head, const env::PeerInfo& peer) {
  const http::Headers& headers = head.headers;
  HeaderValue authorization = headers.get("authorization");
  if (rpc::Server::is_grpc(head)) {
    return resolve(headers.get("token"), authorization, peer);
  }
  HeaderValue token = headers.get("grpc-metadata-token");
  if (!token) token = after_scheme(authorization, kBearerScheme);
  if (!authorization) authorization = headers.get("grpc-metadata-authorization");
  Credentials credentials = resolve(token, authorization, peer);
  if (credentials.kind == Credentials::Kind::kPassword && web::may_be_forged(head)) {
    credentials.value = kCrossSitePassword;
  }
  return credentials;
}

std::string authorization_of(const http::ServerStream& stream) {
  const Credentials credentials = credentials_of(stream);
  if (!credentials.in_header()) return "";
  const bool password = credentials.kind == Credentials::Kind::kPassword;
  return std::string(password ? "Basic " : "").append(credentials.value);
}

rpc::CallOptions options_as_caller(const http::ServerStream& stream) {
  const Credentials credentials = credentials_of(stream);
  rpc::CallOptions options;
  if (credentials.kind == Credentials::Kind::kToken) {
    options.metadata.emplace_back("token", credentials.value);
  }
  if (stream.request().headers.get("grpc-metadata-x-gatehouse-page")) {
    options.metadata.emplace_back(kFromPage, "1");
  }
  // Without a token, a member would take the caller for the user of the certificate.
  const bool hide_certificate =
      stream.peer().certificate_verified &&
      (credentials.kind == Credentials::Kind::kPassword || web::may_be_forged(stream.request()));
  if (!hide_certificate) options.peer = &stream.peer();
  return options;
}

bool is_old_auth_revision(std::string_view message) {
  return mentions(message, errors::kOldAuthRevision) ||
         message.find("revision in header is old") != std::string_view::npos;  // etcd 3.4
}

bool is_invalid_token(std::string_view message) { return mentions(message, errors::kInvalidToken); }

bool is_token_error(std::string_view message) {
  return mentions(message, errors::kUserEmpty) || is_invalid_token(message) ||
         is_old_auth_revision(message);
}

bool is_auth_error(std::string_view message) {
  return is_token_error(message) || mentions(message, errors::kPermissionDenied);
}

}  // namespace gatehouse::etcd
