// Writes one compact JSON document with RapidJSON.
//
//   JsonWriter json;
//   json.begin_object().field("name", name).field("port", 80).key("tags").begin_array();
//   for (const std::string& tag : tags) json.value(tag);
//   return json.end_array().end_object().take();
//
// Strings may hold any bytes; json_string.h describes how they are escaped. Unbalanced brackets and
// keys that are not strings fail a CHECK. Not thread-safe.
#pragma once

#include <concepts>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "common/codec/json_string.h"

namespace gatehouse::codec {

class JsonWriter {
 public:
  explicit JsonWriter(JsonEscaping style = JsonEscaping::kGo);
  ~JsonWriter();

  JsonWriter& begin_object();
  JsonWriter& end_object();
  JsonWriter& begin_array();
  JsonWriter& end_array();
  // Must be followed by one value, object or array.
  JsonWriter& key(std::string_view name) { return value(name); }

  JsonWriter& value(std::string_view text);
  // JSON has no NaN or infinity; they are written as null.
  JsonWriter& value(double number);
  // A template, so that a string literal is never converted to bool.
  template <std::integral T>
  JsonWriter& value(T number) {
    if constexpr (std::same_as<T, bool>) {
      return write_bool(number);
    } else if constexpr (std::signed_integral<T>) {
      return write_signed(number);
    } else {
      return write_unsigned(number);
    }
  }
  JsonWriter& null();
  // Inserts a value that is already valid JSON.
  JsonWriter& raw(std::string_view json);

  template <typename T>
  JsonWriter& field(std::string_view name, const T& content) {
    return key(name).value(content);
  }

  // Returns the document, which must be complete, and resets the writer for another one.
  std::string take();

 private:
  JsonWriter& write_bool(bool truth);
  JsonWriter& write_signed(int64_t number);
  JsonWriter& write_unsigned(uint64_t number);

  struct State;  // keeps RapidJSON's headers out of the callers' compile time
  std::unique_ptr<State> state_;
};

}  // namespace gatehouse::codec
