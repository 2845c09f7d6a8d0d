#include "etcd/transcode/envelope.h"

#include <cstdint>

#include "common/codec/json_writer.h"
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

std::string error_body(const Status& status) {
  codec::JsonWriter json(codec::JsonEscaping::kMinimal);
  json.begin_object().field("error", status.message()).field("message", status.message());
  return json.field("code", static_cast<int>(status.code())).end_object().take();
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
  const int code = static_cast<int>(status.code());
  const int http = http_status(status.code());
  codec::JsonWriter json(codec::JsonEscaping::kMinimal);
  json.begin_object().key("error").begin_object().field("code", code);
  json.field("message", status.message()).field("grpc_code", code);
  json.field("http_code", http).field("http_status", http::reason_phrase(http));
  out += json.end_object().end_object().take() + '\n';
}

}  // namespace gatehouse::transcode
