#include "etcd/transcode/json_output.h"

#include <charconv>
#include <string_view>
#include <vector>

#include "common/base/check.h"
#include "common/base/utf8.h"
#include "common/codec/base64.h"
#include "common/codec/json_string.h"

namespace gatehouse::transcode {
namespace {

using google::protobuf::EnumValueDescriptor;
using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::Reflection;

class Writer {
 public:
  Writer(std::string& out, BytesAs bytes) : out_(out), bytes_(bytes) {}

  void object(const Message& message) {
    const Reflection& of = *message.GetReflection();  // not cheap: it goes through std::call_once
    std::vector<const FieldDescriptor*> fields;
    of.ListFields(message, &fields);
    char before = '{';
    for (const FieldDescriptor* field : fields) {
      out_ += before;
      before = ',';
      quote(field->name());
      out_ += ':';
      field->is_repeated() ? list(of, message, *field) : value(of, message, *field, kSingle);
    }
    if (fields.empty()) out_ += '{';
    out_ += '}';
  }

  void bytes(std::string_view value) {
    if (bytes_ == BytesAs::kBase64) return quote_base64(value);
    if (is_utf8(value)) return codec::append_json_string(out_, value, codec::JsonEscaping::kProto);
    out_ += "{\"base64\":";
    quote_base64(value);
    out_ += '}';
  }

 private:
  static constexpr int kSingle = -1;

  void list(const Reflection& of, const Message& message, const FieldDescriptor& field) {
    const int size = of.FieldSize(message, &field);
    for (int i = 0; i < size; ++i) {
      out_ += i == 0 ? '[' : ',';
      value(of, message, field, i);
    }
    out_ += ']';
  }

  // The field's only value, or that at `i` of its list.
  void value(const Reflection& of, const Message& message, const FieldDescriptor& field, int i) {
    const bool single = i == kSingle;
    switch (field.cpp_type()) {
      case FieldDescriptor::CPPTYPE_MESSAGE:
        return object(single ? of.GetMessage(message, &field)
                             : of.GetRepeatedMessage(message, &field, i));
      case FieldDescriptor::CPPTYPE_STRING: {
        std::string scratch;
        const std::string& text =
            single ? of.GetStringReference(message, &field, &scratch)
                   : of.GetRepeatedStringReference(message, &field, i, &scratch);
        if (field.type() == FieldDescriptor::TYPE_BYTES) return bytes(text);
        return codec::append_json_string(out_, text, codec::JsonEscaping::kProto);
      }
      case FieldDescriptor::CPPTYPE_BOOL:
        out_ += (single ? of.GetBool(message, &field) : of.GetRepeatedBool(message, &field, i))
                    ? "true"
                    : "false";
        return;
      case FieldDescriptor::CPPTYPE_ENUM: {
        const int number = single ? of.GetEnumValue(message, &field)
                                  : of.GetRepeatedEnumValue(message, &field, i);
        const EnumValueDescriptor* known = field.enum_type()->FindValueByNumber(number);
        return known != nullptr ? quote(known->name()) : append_number(number);
      }
      case FieldDescriptor::CPPTYPE_INT32:
        return append_number(single ? of.GetInt32(message, &field)
                                    : of.GetRepeatedInt32(message, &field, i));
      case FieldDescriptor::CPPTYPE_UINT32:
        return append_number(single ? of.GetUInt32(message, &field)
                                    : of.GetRepeatedUInt32(message, &field, i));
      // As text: JavaScript's numbers have 53 bits.
      case FieldDescriptor::CPPTYPE_INT64:
        return quote_number(single ? of.GetInt64(message, &field)
                                   : of.GetRepeatedInt64(message, &field, i));
      case FieldDescriptor::CPPTYPE_UINT64:
        return quote_number(single ? of.GetUInt64(message, &field)
                                   : of.GetRepeatedUInt64(message, &field, i));
      case FieldDescriptor::CPPTYPE_FLOAT:
      case FieldDescriptor::CPPTYPE_DOUBLE:
        break;
    }
    check_failed("the contract has no such field", __FILE__, __LINE__, field.full_name());
  }

  void quote_base64(std::string_view value) {
    out_ += '"';
    codec::append_base64(out_, value);
    out_ += '"';
  }

  void quote(std::string_view text) {
    out_ += '"';
    out_ += text;
    out_ += '"';
  }

  template <typename Number>
  void append_number(Number number) {
    char digits[20];
    out_.append(digits, std::to_chars(digits, digits + sizeof digits, number).ptr);
  }
  template <typename Number>
  void quote_number(Number number) {
    out_ += '"';
    append_number(number);
    out_ += '"';
  }

  std::string& out_;
  const BytesAs bytes_;
};

}  // namespace

void append_json(const Message& message, std::string& out, BytesAs bytes) {
  Writer(out, bytes).object(message);
}

void append_json_bytes(std::string_view value, std::string& out, BytesAs bytes) {
  Writer(out, bytes).bytes(value);
}

}  // namespace gatehouse::transcode
