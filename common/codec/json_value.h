// JsonValue: a read-only value in a small JSON document. It refers to the validated text and builds
// no tree, so each lookup scans its container.
//
// Asking for the wrong type is no error: a missing member is null, and null has no text, members or
// elements. Pure; any thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/result.h"

namespace gatehouse::codec {

class JsonCursor;

class JsonValue {
 public:
  using Visit = std::function<void(std::string_view name, const JsonValue& value)>;

  JsonValue() = default;

  // The document must be one object. It lives as long as any of its values.
  static Result<JsonValue> parse_object(std::string text);
  // The same in one pass and without a copy. The values are valid as long as `text`, and some may
  // have been visited before an error.
  static Status visit_object(std::string_view text, const Visit& visit);

  bool is_null() const { return raw_ == "null"; }
  bool is_true() const { return raw_ == "true"; }
  bool is_false() const { return raw_ == "false"; }
  bool is_string() const { return raw_.starts_with('"'); }
  bool is_number() const { return raw_[0] == '-' || (raw_[0] >= '0' && raw_[0] <= '9'); }

  // The content of a string, or a number as it was written.
  std::string text() const;
  // An integer, which may be quoted; 0 for anything else.
  int64_t integer() const;
  // Nothing if this is not a number, or is beyond the range of a double.
  std::optional<double> number() const;
  // The last member of that name.
  JsonValue operator[](std::string_view name) const;
  void visit_members(const Visit& visit) const;
  std::vector<JsonValue> elements() const;
  // The strings and numbers among the elements.
  std::vector<std::string> texts() const;
  // As JSON.
  std::string_view raw() const { return raw_; }

 private:
  JsonValue(std::shared_ptr<const std::string> document, std::string_view raw)
      : document_(std::move(document)), raw_(raw) {}

  // `cursor` reads raw_.
  JsonValue read_value(JsonCursor& cursor) const;
  Status read_members(const Visit& visit) const;

  std::shared_ptr<const std::string> document_;
  std::string_view raw_ = "null";
};

}  // namespace gatehouse::codec
