// JSON text to protobuf's bytes, field by field as it is read: protobuf's JSON mapping by the rules
// of etcd's gateway, which tests/etcd/transcode/json_input_test.cc goes through.
#pragma once

#include <google/protobuf/descriptor.h>

#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/status.h"
#include "etcd/transcode/text_bytes.h"

namespace gatehouse::transcode {

// What happens to unknown fields, at any depth, and to text after the object. etcd skips both.
enum class Surplus : uint8_t { kSkip, kRefuse };

// Appends the message that the first value of `text`, an object, stands for. InvalidArgument, with
// the offset in `text`, where there is none; what `out` has got by then is of no use.
Status append_proto(const google::protobuf::Descriptor& type, std::string_view text,
                    std::string& out, BytesAs bytes = BytesAs::kBase64,
                    Surplus surplus = Surplus::kSkip);

}  // namespace gatehouse::transcode
