// Splits a sequence of JSON documents into flat objects, without holding a whole document.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "ctl/transfer/text_input.h"

namespace gatehouse::ctl {

struct JsonRecord {
  enum class Type : uint8_t { kString, kNumber, kLiteral, kContainer };
  struct Field {
    Type type;
    std::string text;  // valid UTF-8; empty for a container
  };

  // "" for a document, "[]" for an element of a top-level array, ".kvs[]" for one of that field.
  std::string path;
  uint64_t line = 0;  // where it starts
  std::map<std::string, Field> fields;
};

// Calls `take` at the end of each object, so inner ones come first. Arrays may hold only objects.
// All errors, including those of `take`, start with "line N: ". An empty input is an error.
Status read_json_records(TextInput& input, const std::function<Status(JsonRecord&)>& take);

Status error_on_line(uint64_t line, const std::string& message);

}  // namespace gatehouse::ctl
