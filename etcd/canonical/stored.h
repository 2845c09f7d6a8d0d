// Decodes what etcd has encoded itself: log entries and database rows.
//
// etcd re-encodes the fields that it knows, but copies a client's unknown fields. Its decoders
// accept more than libprotobuf does, so its output can contain:
//
//   - messages and groups at any depth;
//   - tags and lengths of up to ten bytes;
//   - from etcd 3.6: strings that are not UTF-8, groups that end with another field number, field
//     numbers above 2^29, and varints with more than 64 bits.
//
// Takes linear time and bounded stack space. Pure; any thread.
#pragma once

#include <cstdint>
#include <string_view>

namespace google::protobuf {
class Message;
}  // namespace google::protobuf

namespace gatehouse::canonical {

// Like codec::ProtoFields, but skips groups and fixed-size fields, which etcd's messages lack.
class StoredFields {
 public:
  explicit StoredFields(std::string_view message) : rest_(message) {}

  // False at the end of the message, and if it is malformed: see ok().
  bool next();
  bool ok() const { return ok_; }
  bool skipped_wide_tag() const { return skipped_wide_tag_; }

  // Of the field that next() found.
  uint32_t number() const { return number_; }
  bool is_bytes() const { return is_bytes_; }
  bool is_varint() const { return !is_bytes_; }
  std::string_view bytes() const { return bytes_; }  // a view into the message
  int64_t int64() const { return static_cast<int64_t>(integer_); }
  bool boolean() const { return integer_ != 0; }

 private:
  bool read_varint(uint64_t& value);
  bool read_bytes(uint64_t size);
  bool read_value(uint64_t wire_type, uint64_t& open_groups);

  std::string_view rest_;
  std::string_view bytes_;
  uint64_t integer_ = 0;
  uint32_t number_ = 0;
  bool is_bytes_ = false;
  bool ok_ = true;
  bool skipped_wide_tag_ = false;
};

// What a five-byte tag with more than 32 bits means. etcd 3.7 never stores one.
enum class WideTags : uint8_t {
  kTruncate,  // the field that its low bits name, as in libprotobuf
  kSkip,      // an unknown field, as in etcd 3.6
};

// Replaces `message`; false if `bytes` is malformed. Other input that libprotobuf accepts has
// libprotobuf's result. A TxnRequest must be on an arena and must not be copied, cleared or
// serialized afterwards, because those operations and the destructor are recursive.
bool decode_stored(std::string_view bytes, google::protobuf::Message& message,
                   WideTags wide_tags = WideTags::kTruncate);

}  // namespace gatehouse::canonical
