// A protobuf message as JSON: protobuf's mapping with proto names, in the order of field numbers,
// defaults left out, without white space.
#pragma once

#include <google/protobuf/message.h>

#include <string>
#include <string_view>

#include "etcd/transcode/text_bytes.h"

namespace gatehouse::transcode {

// Unknown fields are left out. Strings must be UTF-8, which parsing has seen to.
void append_json(const google::protobuf::Message& message, std::string& out,
                 BytesAs bytes = BytesAs::kBase64);

// The value of one `bytes` field.
void append_json_bytes(std::string_view value, std::string& out, BytesAs bytes);

}  // namespace gatehouse::transcode
