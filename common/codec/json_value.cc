#include "common/codec/json_value.h"

#include <charconv>

#include "common/base/ascii.h"
#include "common/base/trim.h"
#include "common/codec/json_cursor.h"

namespace gatehouse::codec {

Result<JsonValue> JsonValue::parse_object(std::string text) {
  GATEHOUSE_RETURN_IF_ERROR(visit_object(text, [](std::string_view, const JsonValue&) {}));
  const auto document = std::make_shared<const std::string>(std::move(text));
  return JsonValue(document, trim(*document, " \t\r\n"));
}

Status JsonValue::visit_object(std::string_view text, const Visit& visit) {
  return JsonValue(nullptr, text).read_members(visit);
}

JsonValue JsonValue::read_value(JsonCursor& cursor) const {
  cursor.peek();
  const size_t begin = cursor.offset();
  if (!cursor.skip_value(1)) return {};
  return {document_, raw_.substr(begin, cursor.offset() - begin)};
}

Status JsonValue::read_members(const Visit& visit) const {
  JsonCursor cursor(raw_);
  JsonString name;
  std::string scratch;
  cursor.take('{');
  for (bool first = true; !cursor.failed() && cursor.next_member(first, name);) {
    visit(name.text(scratch), read_value(cursor));
  }
  if (!cursor.failed() && cursor.peek() != JsonCursor::kEnd) {
    cursor.fail("unexpected data after the object");
  }
  return cursor.status();
}

void JsonValue::visit_members(const Visit& visit) const {
  if (raw_.starts_with('{')) static_cast<void>(read_members(visit));  // it has been validated
}

JsonValue JsonValue::operator[](std::string_view name) const {
  JsonValue found;
  visit_members([&](std::string_view each, const JsonValue& value) {
    if (each == name) found = value;
  });
  return found;
}

std::vector<JsonValue> JsonValue::elements() const {
  std::vector<JsonValue> all;
  if (!raw_.starts_with('[')) return all;
  JsonCursor cursor(raw_);
  cursor.take('[');
  for (bool first = true; cursor.next_element(first);) all.push_back(read_value(cursor));
  return all;
}

std::vector<std::string> JsonValue::texts() const {
  std::vector<std::string> all;
  for (const JsonValue& each : elements()) {
    if (each.is_string() || each.is_number()) all.push_back(each.text());
  }
  return all;
}

std::string JsonValue::text() const {
  if (!is_string()) return std::string(is_number() ? raw_ : "");
  const JsonString string{raw_.substr(1, raw_.size() - 2),
                          raw_.find('\\') != std::string_view::npos};
  std::string scratch;
  return std::string(string.text(scratch));
}

int64_t JsonValue::integer() const { return ascii::parse_integer<int64_t>(text()).value_or(0); }

std::optional<double> JsonValue::number() const {
  double value = 0;
  if (std::from_chars(raw_.data(), raw_.data() + raw_.size(), value).ec != std::errc()) {
    return std::nullopt;
  }
  return value;
}

}  // namespace gatehouse::codec
