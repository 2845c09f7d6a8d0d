#include "etcd/transcode/json_stream.h"

#include <google/protobuf/descriptor.h>

#include <charconv>
#include <vector>

#include "common/codec/base64.h"
#include "common/codec/rapidjson.h"
#include "etcd/transcode/json_output.h"

namespace gatehouse::transcode {

class JsonStream::Converter final : private WireWalker::Visitor {
 public:
  Converter(const google::protobuf::Descriptor& type, size_t size, BytesAs form)
      : walker_(type, size, *this), form_(form) {}

  bool feed(std::string_view part, std::string& out) {
    write_to(out);
    return walker_.feed(part);
  }

  void finish(std::string& out) {
    write_to(out);
    on_message_end();
  }

 private:
  using Field = WireWalker::Field;
  using Content = WireWalker::Content;
  using Descriptor = google::protobuf::FieldDescriptor;

  // RapidJSON's output stream concept.
  struct Output {
    using Ch = char;
    void Put(char c) const { text->push_back(c); }
    void Flush() const {}
    std::string* text = nullptr;
  };

  void write_to(std::string& out) {
    output_.text = &out;
    if (open_arrays_.empty()) begin_object();
  }

  void begin_object() {
    writer_.StartObject();
    open_arrays_.push_back(nullptr);
  }

  // RapidJSON copies strings a character at a time. Names, digits and base64 need no escaping, so
  // it only writes the separator, and the caller appends the token.
  std::string& begin_token() {
    writer_.RawValue("", 0, rapidjson::kStringType);
    return *output_.text;
  }

  void write_plain_string(std::string_view text) {
    std::string& out = begin_token();
    out += '"';
    out += text;
    out += '"';
  }

  void begin_field(Field field) {
    Field& array = open_arrays_.back();
    if (array == field) return;
    if (array != nullptr) writer_.EndArray();
    write_plain_string(field->name());
    array = field->is_repeated() ? field : nullptr;
    if (array != nullptr) writer_.StartArray();
  }

  // KV responses have only booleans and 64-bit integers.
  void on_number(Field field, std::string_view, uint64_t value) override {
    if (field == nullptr || value == 0) return;
    begin_field(field);
    if (field->type() == Descriptor::TYPE_BOOL) {
      writer_.Bool(true);
      return;
    }
    if (field->type() == Descriptor::TYPE_ENUM) {
      const auto* const known = field->enum_type()->FindValueByNumber(static_cast<int>(value));
      if (known != nullptr) return write_plain_string(known->name());
      writer_.Int(static_cast<int>(value));
      return;
    }
    char digits[20];
    const auto end = field->type() == Descriptor::TYPE_UINT64
                         ? std::to_chars(digits, std::end(digits), value)
                         : std::to_chars(digits, std::end(digits), static_cast<int64_t>(value));
    write_plain_string({digits, static_cast<size_t>(end.ptr - digits)});
  }

  Content on_length(Field field, std::string_view, size_t length) override {
    const bool message = field != nullptr && field->type() == Descriptor::TYPE_MESSAGE;
    skipping_ = field == nullptr || (length == 0 && !message);
    if (skipping_) return Content::kChunks;
    begin_field(field);
    if (message) {
      begin_object();
      return Content::kFields;
    }
    if (form_ == BytesAs::kText) return Content::kWhole;
    begin_token() += '"';
    return Content::kChunks;
  }

  void on_bytes(std::string_view bytes, bool last) override {
    if (skipping_) return;
    if (form_ == BytesAs::kText) return append_json_bytes(bytes, begin_token(), form_);
    std::string& out = *output_.text;
    if (!group_.empty()) {
      const std::string_view missing = bytes.substr(0, 3 - group_.size());
      bytes.remove_prefix(missing.size());
      if (group_.append(missing).size() < 3 && !last) return;
      codec::append_base64(out, group_);
      group_.clear();
    }
    if (!last) {
      group_.assign(bytes.substr(bytes.size() - bytes.size() % 3));
      bytes.remove_suffix(group_.size());
    }
    codec::append_base64(out, bytes);
    if (last) out += '"';
  }

  void on_message_end() override {
    if (open_arrays_.back() != nullptr) writer_.EndArray();
    open_arrays_.pop_back();
    writer_.EndObject();
  }

  WireWalker walker_;
  const BytesAs form_;
  Output output_;
  rapidjson::Writer<Output> writer_{output_};
  std::vector<Field> open_arrays_;  // for each open object; null if it is not inside an array field
  bool skipping_ = false;           // the current field is unknown or empty
  std::string group_;               // an incomplete base64 group of three bytes
};

JsonStream::JsonStream(const google::protobuf::Descriptor& type, size_t size, BytesAs form)
    : converter_(std::make_unique<Converter>(type, size, form)) {}

JsonStream::~JsonStream() = default;

bool JsonStream::feed(std::string_view part, std::string& out) {
  return converter_->feed(part, out);
}

void JsonStream::finish(std::string& out) { converter_->finish(out); }

}  // namespace gatehouse::transcode
