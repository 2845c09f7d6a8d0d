#include "ctl/transfer/json_records.h"

#include <vector>

#include "common/base/utf8.h"
#include "common/codec/rapidjson.h"
#include "ctl/transfer/value_text.h"

// These need the configuration in rapidjson.h.
#include <rapidjson/error/en.h>
#include <rapidjson/reader.h>

namespace gatehouse::ctl {
namespace {

class RecordHandler : public rapidjson::BaseReaderHandler<rapidjson::UTF8<>, RecordHandler> {
 public:
  RecordHandler(TextInput& input, const std::function<Status(JsonRecord&)>& take)
      : input_(input), take_(take) {}

  // NOLINTBEGIN(bugprone-derived-method-shadowing-base-method): RapidJSON dispatches statically
  bool Null() { return add(Type::kLiteral, "null"); }
  bool Bool(bool value) { return add(Type::kLiteral, value ? "true" : "false"); }
  bool RawNumber(const char* text, size_t size, bool) { return add(Type::kNumber, {text, size}); }
  bool String(const char* text, size_t size, bool) { return add(Type::kString, {text, size}); }
  bool Key(const char* text, size_t size, bool) {
    name_.assign(text, size);
    return true;
  }
  bool StartObject() { return open(false); }
  bool StartArray() { return open(true); }
  // NOLINTEND(bugprone-derived-method-shadowing-base-method)
  bool EndObject(size_t) {
    JsonRecord& record = open_.back().record;
    if (const Status taken = take_(record); !taken.ok()) {
      status_ = error_on_line(record.line, taken.message());
    }
    open_.pop_back();
    input_.start_entry();
    return status_.ok();
  }
  bool EndArray(size_t) {
    open_.pop_back();
    return true;
  }

  Status explain(rapidjson::ParseErrorCode code) const {
    if (!status_.ok()) return status_;
    std::string message = std::string("invalid JSON: ") + rapidjson::GetParseError_En(code);
    if (input_.at_end()) message = "unexpected end of the file; it may be truncated";
    // A missing brace is noticed only on the next line.
    const uint64_t start = in_object() ? open_.back().record.line : input_.line();
    if (start != input_.line())
      message += " (noticed on line " + std::to_string(input_.line()) + ")";
    return error_on_line(start, message);
  }

 private:
  using Type = JsonRecord::Type;
  struct Container {
    bool array;
    JsonRecord record;
  };
  static constexpr size_t kMaxDepth = 8;
  static constexpr size_t kMaxFields = 64;

  bool in_object() const { return !open_.empty() && !open_.back().array; }

  bool fail(const std::string& message) {
    status_ = error_on_line(input_.line(), message);
    return false;
  }

  bool add(Type type, std::string_view text) {
    if (!in_object()) return fail("expected a JSON object");
    if (!is_utf8(text))
      return fail(value_excerpt(name_, false) + " is not valid UTF-8; save the file as UTF-8");
    auto& fields = open_.back().record.fields;
    if (fields.size() == kMaxFields) return fail("the object has too many fields");
    return fields.emplace(name_, JsonRecord::Field{type, std::string(text)}).second ||
           fail("the field " + value_excerpt(name_, false) + " appears twice");
  }

  bool open(bool array) {
    if (open_.size() == kMaxDepth) return fail("the JSON is nested too deeply");
    if (in_object() && !add(Type::kContainer, "")) return false;
    std::string path;
    if (!open_.empty()) path = open_.back().record.path + (in_object() ? "." + name_ : "[]");
    open_.push_back({array, {std::move(path), input_.line()}});
    return true;
  }

  TextInput& input_;
  const std::function<Status(JsonRecord&)>& take_;
  std::vector<Container> open_;
  std::string name_;
  Status status_;
};

}  // namespace

Status error_on_line(uint64_t line, const std::string& message) {
  return invalid_argument("line " + std::to_string(line) + ": " + message);
}

Status read_json_records(TextInput& input, const std::function<Status(JsonRecord&)>& take) {
  constexpr unsigned kFlags =
      rapidjson::kParseStopWhenDoneFlag | rapidjson::kParseNumbersAsStringsFlag;
  RecordHandler handler(input, take);
  rapidjson::Reader reader;
  rapidjson::SkipWhitespace(input);
  Status status = input.at_end() ? error_on_line(1, "the file is empty") : Status();
  while (status.ok() && !input.at_end()) {
    const rapidjson::ParseResult parsed = reader.Parse<kFlags>(input, handler);
    if (parsed.IsError()) status = handler.explain(parsed.Code());
    rapidjson::SkipWhitespace(input);
  }
  return input.status().ok() ? status : error_on_line(input.line(), input.status().message());
}

}  // namespace gatehouse::ctl
