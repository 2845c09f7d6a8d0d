#include "etcd/transcode/transcoder.h"

#include <google/protobuf/arena.h>

#include <climits>
#include <cstddef>

#include "common/codec/protobuf_log.h"
#include "etcd/transcode/json_input.h"
#include "etcd/transcode/json_output.h"

namespace gatehouse::transcode {
namespace {

using google::protobuf::Arena;
using google::protobuf::Message;

constexpr size_t kArenaBytes = 4096;  // a small answer needs no allocation
constexpr size_t kNamesBytes = 256;   // of the fields of a small answer

}  // namespace

Result<std::string> Transcoder::json_to_proto(const Message& type, std::string_view json,
                                              BytesAs form, Surplus surplus) const {
  if (json.size() > max_json_bytes_) {
    return resource_exhausted("JSON of " + std::to_string(json.size()) + " bytes, more than " +
                              std::to_string(max_json_bytes_));
  }
  std::string bytes;
  if (json.find_first_not_of(" \t\r\n") == std::string_view::npos) return bytes;
  GATEHOUSE_RETURN_IF_ERROR(append_proto(*type.GetDescriptor(), json, bytes, form, surplus));
  return bytes;
}

Status Transcoder::proto_to_json(const Message& type, std::string_view bytes,
                                 std::string& out, BytesAs form) const {
  alignas(std::max_align_t) char block[kArenaBytes];
  google::protobuf::ArenaOptions options;
  options.initial_block = block;
  options.initial_block_size = sizeof(block);
  Arena arena(options);
  Message* message = type.New(&arena);
  codec::silence_protobuf_log();
  if (bytes.size() > INT_MAX ||
      !message->ParsePartialFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return internal_error("no valid " + std::string(type.GetDescriptor()->full_name()) +
                          ": malformed, or a string in it is not UTF-8");
  }
  out.reserve(out.size() + bytes.size() / 3 * 4 + kNamesBytes);  // most is bytes, in base64
  append_json(*message, out, form);
  return Status();
}

}  // namespace gatehouse::transcode
