#include "etcd/canonical/stored.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include <string>
#include <utility>
#include <vector>

#include "common/base/check.h"

namespace gatehouse::canonical {

namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;

enum StoredWireType : uint8_t {
  kWireVarint,
  kWireFixed64,
  kWireBytes,
  kWireStartGroup,
  kWireEndGroup,
  kWireFixed32,
};

void set_integer(Message& message, const FieldDescriptor* field, int64_t value) {
  const google::protobuf::Reflection& reflection = *message.GetReflection();
  switch (field->type()) {
    case FieldDescriptor::TYPE_BOOL:
      return reflection.SetBool(&message, field, value != 0);
    case FieldDescriptor::TYPE_ENUM:
      return reflection.SetEnumValue(&message, field, static_cast<int32_t>(value));
    case FieldDescriptor::TYPE_UINT64:
      return reflection.SetUInt64(&message, field, static_cast<uint64_t>(value));
    default:
      CHECK(field->type() == FieldDescriptor::TYPE_INT64);
      return reflection.SetInt64(&message, field, value);
  }
}

// Stores the current field. If it is a message, returns that message for the caller to fill.
Message* store_field(const StoredFields& from, Message& message) {
  const FieldDescriptor* const field =
      message.GetDescriptor()->FindFieldByNumber(static_cast<int>(from.number()));
  if (field == nullptr) return nullptr;
  const bool is_message = field->cpp_type() == FieldDescriptor::CPPTYPE_MESSAGE;
  const bool is_string = field->cpp_type() == FieldDescriptor::CPPTYPE_STRING;
  CHECK_MSG(!field->is_packable(), "etcd stores no repeated integers");
  if (from.is_bytes() != (is_message || is_string)) return nullptr;
  const google::protobuf::Reflection& reflection = *message.GetReflection();
  if (is_message) {
    return field->is_repeated() ? reflection.AddMessage(&message, field)
                                : reflection.MutableMessage(&message, field);
  }
  if (!is_string) {
    set_integer(message, field, from.int64());
  } else if (field->is_repeated()) {
    reflection.AddString(&message, field, std::string(from.bytes()));
  } else {
    reflection.SetString(&message, field, std::string(from.bytes()));
  }
  return nullptr;
}

// Requires input that libprotobuf has accepted, which bounds the depth.
bool has_wide_tag(std::string_view bytes, const google::protobuf::Descriptor& type) {
  StoredFields fields(bytes);
  while (fields.next()) {
    const FieldDescriptor* const field = type.FindFieldByNumber(static_cast<int>(fields.number()));
    if (field != nullptr && fields.is_bytes() && field->message_type() != nullptr &&
        has_wide_tag(fields.bytes(), *field->message_type())) {
      return true;
    }
  }
  return fields.skipped_wide_tag();
}

}  // namespace

bool StoredFields::read_varint(uint64_t& value) {
  value = 0;
  for (int shift = 0; shift < 64 && !rest_.empty(); shift += 7) {
    const uint64_t byte = static_cast<uint8_t>(rest_.front());
    rest_.remove_prefix(1);
    value |= (byte & 0x7f) << shift;
    if (byte < 0x80) return true;
  }
  return false;
}

bool StoredFields::read_bytes(uint64_t size) {
  if (size > rest_.size()) return false;
  bytes_ = rest_.substr(0, size);
  rest_.remove_prefix(size);
  return true;
}

bool StoredFields::read_value(uint64_t wire_type, uint64_t& open_groups) {
  switch (wire_type) {
    case kWireVarint:
      return read_varint(integer_);
    case kWireBytes:
      return read_varint(integer_) && read_bytes(integer_);
    case kWireFixed32:
      return read_bytes(sizeof(uint32_t));
    case kWireFixed64:
      return read_bytes(sizeof(uint64_t));
    case kWireStartGroup:
      ++open_groups;
      return true;
    case kWireEndGroup:
      if (open_groups == 0) return false;
      --open_groups;
      return true;
    default:
      return false;
  }
}

bool StoredFields::next() {
  uint64_t open_groups = 0;
  while (ok_ && (!rest_.empty() || open_groups > 0)) {
    uint64_t tag = 0;
    ok_ =
        read_varint(tag) && (tag >> 3 != 0 || open_groups > 0) && read_value(tag & 7, open_groups);
    skipped_wide_tag_ |= tag > UINT32_MAX;
    if (!ok_ || open_groups > 0 || tag > UINT32_MAX) continue;
    number_ = static_cast<uint32_t>(tag >> 3);
    is_bytes_ = (tag & 7) == kWireBytes;
    if (is_bytes_ || (tag & 7) == kWireVarint) return true;
  }
  return false;
}

bool decode_stored(std::string_view bytes, Message& message, WideTags wide_tags) {
  const bool parsed = message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
  if (parsed &&
      (wide_tags == WideTags::kTruncate || !has_wide_tag(bytes, *message.GetDescriptor())))
    return true;
  message.Clear();
  std::vector<std::pair<StoredFields, Message*>> open{{StoredFields(bytes), &message}};
  while (!open.empty()) {
    auto& [fields, target] = open.back();
    if (!fields.next()) {
      if (!fields.ok()) return false;
      open.pop_back();
    } else if (Message* const nested = store_field(fields, *target)) {
      open.emplace_back(StoredFields(fields.bytes()), nested);
    }
  }
  return true;
}

}  // namespace gatehouse::canonical
