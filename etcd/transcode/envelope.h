// What goes around a message or stands in for it in an HTTP answer: error bodies, the lines of a
// stream, HTTP status codes. Pure; any thread.
#pragma once

#include <string>
#include <string_view>

#include "common/base/status.h"
#include "etcd/transcode/transcoder.h"

namespace gatehouse::transcode {

// The status code of etcd 3.6 and 3.7's gateway; 499 for Canceled. 401 wants a WWW-Authenticate
// header, which is the caller's.
int http_status(StatusCode code);

// The body of a failed unary call, {"error":"…","message":"…","code":3}: what 3.4's scripts read
// (error) and what 3.7's clients read (message, code) in one. No line feed.
std::string error_body(const Status& status);

// Appends {"result":<message>} and a line feed. On an error `out` is as it was.
Status append_result_line(const Transcoder& transcoder, const Route& route, std::string_view bytes,
                          std::string& out, BytesAs form = BytesAs::kBase64);

// Appends {"error":{"code":14,"message":"…","grpc_code":14,"http_code":503,"http_status":"Service
// Unavailable"}} and a line feed: the last line of a stream that failed, and the body of one that
// failed before its first message. 3.7's clients read the first two, 3.4's the others.
void append_error_line(const Status& status, std::string& out);

}  // namespace gatehouse::transcode
