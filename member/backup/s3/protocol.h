// S3 requests with Signature Version 4, STS requests, and the XML of the responses.
// Pure; any thread.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "common/httpio/one_request.h"
#include "member/backup/s3/config.h"
#include "member/backup/target.h"

namespace gatehouse::backup {

struct S3Request {
  std::string method;
  std::string key;  // empty: the bucket
  std::map<std::string, std::string> query;
  std::map<std::string, std::string> headers;  // names in lower case
  std::string body;
};

httpio::OneRequest::Content sign(S3Request request, const S3Endpoint& bucket,
                                 const std::string& region, const S3Credentials& credentials,
                                 uint64_t now_ms);

struct S3Page {
  Listing entries;
  std::string next_token;  // empty on the last page
};

// A ListObjectsV2 response. `prefix` is removed from the names.
Result<S3Page> parse_s3_page(std::string_view xml, std::string_view prefix);

struct S3Error {
  enum class Kind : uint8_t { kPermanent, kTransient, kThrottled, kStaleCredentials };

  // NotFound for a missing key but not for a missing bucket; PermissionDenied for AccessDenied.
  Status status;
  Kind kind = Kind::kPermanent;
  std::string region;  // of the bucket, if the response names it; not validated
  std::optional<uint64_t> server_time_ms;
};

// An unsuccessful response of S3 or STS. Servers may quote the request's `token`; it is removed.
S3Error parse_s3_error(const httpio::Response& response, std::string_view token = {});

// AssumeRoleWithWebIdentity, which is not signed.
httpio::OneRequest::Content sts_request(const S3Endpoint& sts, const WebIdentity& identity,
                                        std::string_view token);
Result<S3Credentials> parse_sts_response(std::string_view xml);

}  // namespace gatehouse::backup
