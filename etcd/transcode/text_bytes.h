// The `bytes` fields of JSON - keys, values, ends of ranges, names - as text instead of base64.
//
//   base64   {"key":"Zm9v","value":"/w=="}                  protobuf's mapping, and so etcd's
//   text     {"key":"foo","value":{"base64":"/w=="}}
//
// As text they are strings of what they say, and an object where they are not UTF-8: no string
// stands for other bytes than its own, and what was read can be sent back as it is.
#pragma once

#include <cstdint>

namespace gatehouse::transcode {

enum class BytesAs : uint8_t { kBase64, kText };

}  // namespace gatehouse::transcode
