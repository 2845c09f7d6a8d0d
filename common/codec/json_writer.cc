#include "common/codec/json_writer.h"

#include <cmath>

#include "common/base/check.h"
#include "common/codec/rapidjson.h"

namespace gatehouse::codec {

struct JsonWriter::State {
  JsonEscaping style = JsonEscaping::kGo;
  std::string escaped;
  rapidjson::StringBuffer buffer;
  rapidjson::Writer<rapidjson::StringBuffer> writer{buffer};
};

JsonWriter::JsonWriter(JsonEscaping style) : state_(std::make_unique<State>()) {
  state_->style = style;
}

JsonWriter::~JsonWriter() = default;

JsonWriter& JsonWriter::begin_object() {
  state_->writer.StartObject();
  return *this;
}

JsonWriter& JsonWriter::end_object() {
  state_->writer.EndObject();
  return *this;
}

JsonWriter& JsonWriter::begin_array() {
  state_->writer.StartArray();
  return *this;
}

JsonWriter& JsonWriter::end_array() {
  state_->writer.EndArray();
  return *this;
}

JsonWriter& JsonWriter::value(std::string_view text) {
  // RapidJSON's own escaping copies or rejects invalid UTF-8, and keys may hold any bytes.
  std::string& escaped = state_->escaped;
  escaped.clear();
  append_json_string(escaped, text, state_->style);
  state_->writer.RawValue(escaped.data(), escaped.size(), rapidjson::kStringType);
  return *this;
}

JsonWriter& JsonWriter::value(double number) {
  if (!std::isfinite(number)) return null();
  state_->writer.Double(number);
  return *this;
}

JsonWriter& JsonWriter::null() {
  state_->writer.Null();
  return *this;
}

JsonWriter& JsonWriter::raw(std::string_view json) {
  state_->writer.RawValue(json.data(), json.size(), rapidjson::kObjectType);
  return *this;
}

JsonWriter& JsonWriter::write_bool(bool truth) {
  state_->writer.Bool(truth);
  return *this;
}

JsonWriter& JsonWriter::write_signed(int64_t number) {
  state_->writer.Int64(number);
  return *this;
}

JsonWriter& JsonWriter::write_unsigned(uint64_t number) {
  state_->writer.Uint64(number);
  return *this;
}

std::string JsonWriter::take() {
  CHECK(state_->writer.IsComplete());
  std::string document(state_->buffer.GetString(), state_->buffer.GetSize());
  state_->buffer.Clear();
  state_->writer.Reset(state_->buffer);
  return document;
}

}  // namespace gatehouse::codec
