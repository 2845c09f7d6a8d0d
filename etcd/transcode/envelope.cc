#include "etcd/transcode/envelope.h"

#include <cstdint>

#include "common/codec/json_string.h"
#include "common/http/fields.h"

namespace gatehouse::transcode {

int http_status(StatusCode code) {
  switch (code) {
    case StatusCode::kOk:
      return 200;
    case StatusCode::kCanceled:
      return 499;
    case StatusCode::kInvalidArgument:
    case StatusCode::kFailedPrecondition:
    case StatusCode::kOutOfRange:
      return 400;
    case StatusCode::kDeadlineExceeded:
      return 504;
    case StatusCode::kNotFound:
      return 404;
    case StatusCode::kAlreadyExists:
    case StatusCode::kAborted:
      return 409;
    case StatusCode::kPermissionDenied:
      return 403;
    case StatusCode::kResourceExhausted:
      return 429;
    case StatusCode::kUnimplemented:
      return 501;
    case StatusCode::kUnavailable:
      return 503;
    case StatusCode::kUnauthenticated:
      return 401;
    case StatusCode::kUnknown:
    case StatusCode::kInternal:
    case StatusCode::kDataLoss:
      break;
  }
  return 500;
}

void append_json_string(std::string_view text, std::string& out) {
  codec::append_json_string(out, text, codec::JsonEscaping::kMinimal);
}

std::string error_body(const Status& status) {
  std::string out = "{\"error\":";
  append_json_string(status.message(), out);
  out += ",\"message\":";
  append_json_string(status.message(), out);
  out += ",\"code\":" + std::to_string(static_cast<int>(status.code())) + "}";
  return out;
}

Status append_result_line(const Transcoder& transcoder, const Route& route, std::string_view bytes,
                          std::string& out, BytesAs form) {
  const size_t before = out.size();
  out += "{\"result\":";
  Status status = transcoder.proto_to_json(route, bytes, out, form);
  if (!status.ok()) {
    out.resize(before);
    return status;
  }
  out += "}\n";
  return Status();
}

void append_error_line(const Status& status, std::string& out) {
  const std::string code = std::to_string(static_cast<int>(status.code()));
  const int http = http_status(status.code());
  out += "{\"error\":{\"code\":" + code + ",\"message\":";
  append_json_string(status.message(), out);
  out += ",\"grpc_code\":" + code + ",\"http_code\":" + std::to_string(http) + ",\"http_status\":";
  append_json_string(http::reason_phrase(http), out);
  out += "}}\n";
}

}  // namespace gatehouse::transcode
