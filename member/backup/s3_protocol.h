// S3 requests with Signature Version 4, and the XML of the responses. Pure; any thread.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "common/httpio/one_request.h"
#include "member/backup/s3_config.h"
#include "member/backup/target.h"

namespace gatehouse::backup {

struct S3Request {
  std::string method;
  std::string key;  // empty: the bucket
  std::map<std::string, std::string> query;
  std::map<std::string, std::string> headers;  // names in lower case
  std::string body;
};

httpio::OneRequest::Content sign(S3Request request, const S3Config& config,
                                 const S3Credentials& credentials, uint64_t now_ms);

struct S3Page {
  Listing entries;
  std::string next_token;  // empty on the last page
};

// A ListObjectsV2 response. `prefix` is removed from the names.
Result<S3Page> parse_s3_page(std::string_view xml, std::string_view prefix);

// The error of an unsuccessful response: NotFound for a missing key but not for a missing bucket,
// Unavailable if a retry may succeed.
Status parse_s3_error(const httpio::Response& response);

}  // namespace gatehouse::backup
