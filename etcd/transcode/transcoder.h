// JSON text to protobuf bytes and back, as etcd 3.7's gateway maps them (protobuf's JSON mapping
// with proto names, defaults left out, unknown fields ignored, no white space). An unknown name of
// an enum is an error, where theirs leaves the default in its place.
//
//   Result<const Route*> route = RouteTable::instance().find("POST", path);
//   Result<std::string> request = transcoder.json_to_proto(**route, body);
//   … unary call of (*route)->grpc_path with *request, answer in `bytes` …
//   std::string json;
//   Status status = transcoder.proto_to_json(**route, bytes, json);
//
// Who wants `bytes` fields as text (text_bytes.h) says so both ways.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "common/base/result.h"
#include "common/base/status.h"
#include "etcd/transcode/json_input.h"
#include "etcd/transcode/limits.h"
#include "etcd/transcode/route_table.h"
#include "etcd/transcode/text_bytes.h"

namespace gatehouse::transcode {

// Immutable: one instance serves any number of threads.
class Transcoder {
 public:
  explicit Transcoder(size_t max_json_bytes = kDefaultMaxJsonBytes)
      : max_json_bytes_(max_json_bytes) {}

  // The first JSON value of `json` as a message of the route's request type; nothing but white
  // space is the empty message. InvalidArgument, with the place, when it is no JSON object or does
  // not fit the message; ResourceExhausted beyond the bounds of limits.h.
  Result<std::string> json_to_proto(const Route& route, std::string_view json,
                                    BytesAs form = BytesAs::kBase64,
                                    Surplus surplus = Surplus::kSkip) const {
    return json_to_proto(*route.request, json, form, surplus);
  }
  Result<std::string> json_to_proto(const google::protobuf::Message& type, std::string_view json,
                                    BytesAs form = BytesAs::kBase64,
                                    Surplus surplus = Surplus::kSkip) const;

  // Appends the route's response message in `bytes` to `out` as one line of JSON without a line
  // feed. Internal when the bytes are no such message or a string in them is not UTF-8; `out` is
  // then as it was.
  Status proto_to_json(const Route& route, std::string_view bytes, std::string& out,
                       BytesAs form = BytesAs::kBase64) const {
    return proto_to_json(*route.response, bytes, out, form);
  }
  Status proto_to_json(const google::protobuf::Message& type, std::string_view bytes,
                       std::string& out, BytesAs form = BytesAs::kBase64) const;

 private:
  const size_t max_json_bytes_;
};

}  // namespace gatehouse::transcode
