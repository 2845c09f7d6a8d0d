// Which credentials identify the caller of a request. Member and proxy use one order of precedence
// for gRPC, REST, the v2 API and plain HTTP paths:
//
//   1. the metadata "token" (in HTTP, the header Grpc-Metadata-Token)
//   2. "authorization": a token, with or without "Bearer ", or "Basic" with a name and password
//   3. a verified client certificate
//
// The first one present decides. If it is invalid, the request fails: it never falls back to the
// next one. Nothing is verified here; that is the job of member/api/callers.h.
//
// Thread: any.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/env/byte_stream.h"
#include "common/http/exchange.h"
#include "common/rpc/client.h"
#include "common/rpc/metadata.h"

namespace gatehouse::etcd {

struct Credentials {
  enum class Kind : uint8_t { kNone, kToken, kPassword, kCertificate };

  Kind kind = Kind::kNone;
  // The token, the base64 of "name:password", or the common name. A view into the request.
  std::string_view value;

  bool in_header() const { return kind == Kind::kToken || kind == Kind::kPassword; }
};

// Replaces the name and password of a request that may be forged (web::may_be_forged).
inline constexpr std::string_view kCrossSitePassword = "(cross-site)";

// Whether gRPC metadata of this name carries credentials.
inline bool is_credential(std::string_view name) {
  return name == "token" || name == "authorization";
}

Credentials credentials_of(const rpc::Metadata& metadata, const env::PeerInfo& peer);
// For any HTTP request, gRPC included.
Credentials credentials_of(const http::ServerStream& stream);
Credentials credentials_of(const http::RequestHead& head, const env::PeerInfo& peer);

// The request's token or password as the metadata "authorization" of a call to a PasswordTarget.
// Empty if it has neither.
std::string authorization_of(const http::ServerStream& stream);

// Marks the requests of the web page, which a proxy leaves out of its cache's figures.
inline constexpr std::string_view kFromPage = "x-gatehouse-page";

// Options for a call with the token or the certificate of the request. A password makes the call
// anonymous: HttpCaller exchanges it for a token. Valid while the stream is.
rpc::CallOptions options_as_caller(const http::ServerStream& stream);

// Whether an error message or a watch's cancel reason says that the token predates the last change
// of users and roles.
bool is_old_auth_revision(std::string_view message);
// Whether it says that the token is missing, unknown, expired or too old: a login may help.
bool is_token_error(std::string_view message);
// Also in the form in which etcd up to 3.5 refuses maintenance calls.
bool is_invalid_token(std::string_view message);
// The same, or "permission denied", which is all that etcd 3.4 and 3.5 say to a refused watch.
bool is_auth_error(std::string_view message);

}  // namespace gatehouse::etcd
