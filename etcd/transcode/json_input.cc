#include "etcd/transcode/json_input.h"

#include <fmt/format.h>

#include <cstdint>

#include "common/base/check.h"
#include "common/base/utf8.h"
#include "common/codec/json_cursor.h"
#include "common/codec/proto_fields.h"
#include "etcd/transcode/base64_text.h"
#include "etcd/transcode/integer_text.h"

namespace gatehouse::transcode {
namespace {

using codec::WireType;
using google::protobuf::Descriptor;
using google::protobuf::EnumValueDescriptor;
using google::protobuf::FieldDescriptor;

// The contract's largest message has 13 fields: what was seen of an object fits one word.
constexpr int kMaxFields = 64;

// What is misspelt in one of these would leave a write without its condition.
bool holds_conditions(const Descriptor& type) {
  return type.name() == "TxnRequest" || type.name() == "Compare";
}

// The field that a JSON member with this name sets, in either spelling. Null if there is none.
const FieldDescriptor* find_json_field(const Descriptor& type, std::string_view name) {
  for (int i = 0; i < type.field_count(); ++i) {
    const FieldDescriptor* field = type.field(i);
    if (name == field->name() || name == field->json_name()) return field;
  }
  return nullptr;
}

std::string describe_unknown_field(const Descriptor& type, std::string_view name) {
  std::string_view remedy;
  if (name == "prefix" || name == "from_key") {
    remedy = " (set range_end, or give it and the key in the URL)";
  } else if (type.name() == "PutRequest") {
    remedy = " (to store a document or to set a ttl, use PUT /v3/key)";
  }
  return fmt::format("field {} is unknown to {}{}", name, type.name(), remedy);
}

uint32_t number_of(const FieldDescriptor& field) { return static_cast<uint32_t>(field.number()); }

class Reader {
 public:
  Reader(std::string_view text, std::string& out, BytesAs bytes, Surplus surplus)
      : text_(text), cursor_(text), out_(out), bytes_(bytes), surplus_(surplus) {}

  Status read(const Descriptor& type) {
    if (cursor_.peek() != '{') {
      cursor_.fail("expected an object");
      return cursor_.status();
    }
    const size_t begin = cursor_.offset();
    if (read_object(type, 0) && !is_utf8(text_.substr(begin, cursor_.offset() - begin))) {
      cursor_.fail("text that is not UTF-8 before the end");
    }
    if (surplus_ == Surplus::kRefuse && !cursor_.failed() &&
        cursor_.peek() != codec::JsonCursor::kEnd) {
      cursor_.fail("unexpected text after the object");
    }
    return cursor_.status();
  }

 private:
  bool read_object(const Descriptor& type, int depth) {
    CHECK_MSG(type.field_count() <= kMaxFields, type.full_name());
    if (!cursor_.check_depth(depth) || !cursor_.take('{')) return false;
    uint64_t fields_seen = 0;
    uint64_t oneofs_seen = 0;
    bool first = true;
    codec::JsonString name;
    while (cursor_.next_member(first, name)) {
      const FieldDescriptor* field = find_json_field(type, name.text(scratch_));
      if (field == nullptr) {
        if (surplus_ == Surplus::kRefuse || holds_conditions(type)) {
          return cursor_.fail(describe_unknown_field(type, name.text(scratch_)));
        }
        if (!cursor_.skip_value(depth + 1)) return false;
        continue;
      }
      if (!mark(fields_seen, field->index())) return fail(*field, "given twice");
      if (cursor_.peek() == 'n') {  // null is absent
        if (!cursor_.read_literal("null")) return false;
        continue;
      }
      const auto* oneof = field->containing_oneof();
      if (oneof != nullptr && !mark(oneofs_seen, oneof->index())) {
        return fail(*field, "given beside another of " + std::string(oneof->name()));
      }
      const bool fits =
          field->is_repeated() ? read_list(*field, depth + 1) : read_value(*field, depth + 1);
      if (!fits) return false;
    }
    return !cursor_.failed();
  }

  // Numbers are not packed: readers take them either way.
  bool read_list(const FieldDescriptor& field, int depth) {
    if (cursor_.peek() != '[') return fail(field, "is a list");
    if (!cursor_.check_depth(depth) || !cursor_.take('[')) return false;
    bool first = true;
    while (cursor_.next_element(first)) {
      if (!read_value(field, depth + 1)) return false;
    }
    return !cursor_.failed();
  }

  bool read_value(const FieldDescriptor& field, int depth) {
    const int next = cursor_.peek();
    switch (field.cpp_type()) {
      case FieldDescriptor::CPPTYPE_MESSAGE:
        return next == '{' ? read_message(field, depth) : fail(field, "is an object");
      case FieldDescriptor::CPPTYPE_STRING:
        if (field.type() == FieldDescriptor::TYPE_BYTES && bytes_ == BytesAs::kText) {
          return read_plain(field);
        }
        return next == '"' ? read_text(field) : fail(field, "is a string");
      case FieldDescriptor::CPPTYPE_BOOL:
        if (next != 't' && next != 'f') return fail(field, "is true or false");
        append_integer(field, next == 't' ? 1 : 0);
        return cursor_.read_literal(next == 't' ? "true" : "false");
      case FieldDescriptor::CPPTYPE_ENUM:
        return next == '"' ? read_enum_name(field) : read_integer(field);
      case FieldDescriptor::CPPTYPE_INT32:
      case FieldDescriptor::CPPTYPE_INT64:
      case FieldDescriptor::CPPTYPE_UINT32:
      case FieldDescriptor::CPPTYPE_UINT64:
        return read_integer(field);
      case FieldDescriptor::CPPTYPE_FLOAT:
      case FieldDescriptor::CPPTYPE_DOUBLE:
        break;
    }
    check_failed("the contract has no such field", __FILE__, __LINE__, field.full_name());
  }

  bool read_message(const FieldDescriptor& field, int depth) {
    codec::append_tag(out_, number_of(field), WireType::kBytes);
    const size_t begin = out_.size();
    if (!read_object(*field.message_type(), depth)) return false;
    std::string size;
    codec::append_varint(size, out_.size() - begin);
    out_.insert(begin, size);  // known only now
    return true;
  }

  bool read_text(const FieldDescriptor& field) {
    codec::JsonString quoted;
    if (!cursor_.read_string(quoted)) return false;
    std::string_view text = quoted.text(scratch_);
    std::string bytes;
    if (field.type() == FieldDescriptor::TYPE_BYTES) {
      if (!decode_base64_text(text, bytes)) return fail(field, "is not valid base64");
      text = bytes;
    }
    codec::append_bytes_field(out_, number_of(field), text);
    return true;
  }

  // Bytes that are what the string says, or base64 in an object of its own.
  bool read_plain(const FieldDescriptor& field) {
    constexpr std::string_view kForms = "must be a string, or {\"base64\":\"…\"}";
    codec::JsonString quoted;
    if (cursor_.peek() == '"') {
      if (!cursor_.read_string(quoted)) return false;
      const std::string_view text = quoted.text(scratch_);
      if (!is_utf8(text)) return fail(field, "is not valid UTF-8");
      codec::append_bytes_field(out_, number_of(field), text);
      return true;
    }
    bool first = true;
    if (cursor_.peek() != '{' || !cursor_.take('{') || !cursor_.next_member(first, quoted) ||
        quoted.raw != "base64" || cursor_.peek() != '"') {
      return fail(field, kForms);
    }
    if (!read_text(field)) return false;
    return cursor_.next_member(first, quoted) ? fail(field, kForms) : !cursor_.failed();
  }

  bool read_enum_name(const FieldDescriptor& field) {
    codec::JsonString name;
    if (!cursor_.read_string(name)) return false;
    const EnumValueDescriptor* value =
        field.enum_type()->FindValueByName(std::string(name.text(scratch_)));
    // etcd 3.7 drops the field: of a misspelt {"result":"not_equal"} the opposite was left.
    if (value == nullptr) return fail(field, "is not one of " + names_of(*field.enum_type()));
    append_integer(field, static_cast<uint64_t>(int64_t{value->number()}));
    return true;
  }

  static std::string names_of(const google::protobuf::EnumDescriptor& type) {
    std::string names;
    for (int i = 0; i < type.value_count(); ++i) {
      names.append(i == 0 ? "" : ", ").append(type.value(i)->name());
    }
    return names;
  }

  bool read_integer(const FieldDescriptor& field) {
    const int next = cursor_.peek();
    std::string_view number;
    if (next == '"') {
      codec::JsonString quoted;
      if (!cursor_.read_string(quoted)) return false;
      number = quoted.text(scratch_);
    } else if (next == '-' || (next >= '0' && next <= '9')) {
      if (!cursor_.read_number(number)) return false;
    } else {
      return fail(field, "must be a number");
    }
    const IntegerText integer = parse_integer(number);
    if (integer.kind == IntegerText::Kind::kNoInteger) return fail(field, "is not an integer");
    if (integer.kind == IntegerText::Kind::kTooLarge || !in_range(integer, field.cpp_type())) {
      return fail(field, "is out of range");
    }
    append_integer(field, integer.negative ? -integer.magnitude : integer.magnitude);
    return true;
  }

  // Zeros too: within a oneof they say which.
  void append_integer(const FieldDescriptor& field, uint64_t value) {
    codec::append_tag(out_, number_of(field), WireType::kVarint);
    codec::append_varint(out_, value);
  }

  static bool in_range(const IntegerText& integer, FieldDescriptor::CppType type) {
    constexpr uint64_t kInt32Max = INT32_MAX;
    constexpr uint64_t kInt64Max = INT64_MAX;
    const uint64_t below_zero = integer.negative ? 1 : 0;
    switch (type) {
      case FieldDescriptor::CPPTYPE_INT32:
      case FieldDescriptor::CPPTYPE_ENUM:
        return integer.magnitude <= kInt32Max + below_zero;
      case FieldDescriptor::CPPTYPE_INT64:
        return integer.magnitude <= kInt64Max + below_zero;
      case FieldDescriptor::CPPTYPE_UINT32:
        return !integer.negative && integer.magnitude <= UINT32_MAX;
      default:
        return !integer.negative;
    }
  }

  // False when the bit was set already.
  static bool mark(uint64_t& seen, int index) {
    const uint64_t bit = uint64_t{1} << index;
    if ((seen & bit) != 0) return false;
    seen |= bit;
    return true;
  }

  bool fail(const FieldDescriptor& field, std::string_view what) {
    return cursor_.fail("field " + std::string(field.name()) + " " + std::string(what));
  }

  std::string_view text_;
  codec::JsonCursor cursor_;
  std::string& out_;
  const BytesAs bytes_;
  const Surplus surplus_;
  std::string scratch_;  // of strings with escapes
};

}  // namespace

Status append_proto(const Descriptor& type, std::string_view text, std::string& out, BytesAs bytes,
                    Surplus surplus) {
  return Reader(text, out, bytes, surplus).read(type);
}

}  // namespace gatehouse::transcode
