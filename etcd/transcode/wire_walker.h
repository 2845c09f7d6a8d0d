// WireWalker: visits the fields of an encoded protobuf message that arrives in parts, without
// holding the message. Parts may end anywhere.
//
// Pure; one thread at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace google::protobuf {
class Descriptor;
class FieldDescriptor;
}  // namespace google::protobuf

namespace gatehouse::transcode {

// The response type of a unary KV method ("/etcdserverpb.KV/Range"). Null for other methods, whose
// responses are never handled in parts.
const google::protobuf::Descriptor* streamed_response_type(std::string_view path);

class WireWalker {
 public:
  // Null for a field that is unknown or has the wrong wire type.
  using Field = const google::protobuf::FieldDescriptor*;

  // How the content of a length-delimited field is delivered.
  enum class Content : uint8_t {
    kFields,  // field by field, then on_message_end(); only for messages
    kWhole,   // in one on_bytes(), buffered if necessary
    kChunks,  // in one or more on_bytes(), as it arrives
  };

  // Views are valid during the call.
  class Visitor {
   public:
    // `encoded` is the tag and the value.
    virtual void on_number(Field field, std::string_view encoded, uint64_t value) = 0;
    // `encoded` is the tag and the length.
    virtual Content on_length(Field field, std::string_view encoded, size_t length) = 0;
    virtual void on_bytes(std::string_view bytes, bool last) = 0;
    virtual void on_message_end() {}

   protected:
    ~Visitor() = default;
  };

  WireWalker(const google::protobuf::Descriptor& type, size_t size, Visitor& visitor);

  // False if the message is malformed or longer than `size`; feed no more then.
  bool feed(std::string_view part);

 private:
  struct Level {
    const google::protobuf::Descriptor* type;
    size_t end;
  };

  bool read_field(std::string_view& part);
  void read_content(std::string_view& part);

  Visitor& visitor_;
  std::vector<Level> levels_;
  size_t position_ = 0;      // bytes delivered
  size_t content_left_ = 0;  // of the current field
  Content content_ = Content::kChunks;
  std::string pending_;  // fed, but not delivered
};

}  // namespace gatehouse::transcode
