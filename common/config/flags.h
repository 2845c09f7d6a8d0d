// The command line: from words to options. Private to the room.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/config/config.h"

namespace gatehouse::config {

// The message is one line, without a newline; exit_code and wording are those of schema.syntax.
struct FlagError {
  int exit_code;
  std::string message;
  bool mention_help;
  std::string option;   // whose value does not parse
  std::string nearest;  // the flag that an unknown one was probably meant to be, or ""
  std::string hint;     // what the option takes, where the message does not say it
};

struct Flags {
  std::vector<std::optional<Value>> values;  // as Schema::options
  bool help = false;                         // nothing after it was looked at
  // What is wrong, in the order of the words. A program that starts ends at the first, and only the
  // first is sure: what a word after an unknown flag is, is a guess.
  std::vector<FlagError> errors;
  std::vector<std::string> warnings;  // of what parses, but was probably meant otherwise
};

Flags parse_flags(const Schema& schema, std::span<const std::string_view> arguments);

}  // namespace gatehouse::config
