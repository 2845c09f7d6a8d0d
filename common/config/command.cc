#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "common/config/config.h"
#include "common/config/option_value.h"

namespace gatehouse::config {

namespace {

// "--name" whose value is the next word.
bool takes_next_word(const Schema& schema, std::string_view flag) {
  if (!flag.starts_with("--") || flag.find('=') != std::string_view::npos) return false;
  const auto option = std::find_if(schema.options.begin(), schema.options.end(),
                                   [&](const Option& each) { return each.name == flag.substr(2); });
  return option != schema.options.end() && option->type != Type::kBool;
}

}  // namespace

std::optional<Exit> check_command(const Schema& schema, std::span<const std::string_view> words) {
  const size_t space = schema.program.rfind(' ');
  const std::string_view parent = std::string_view(schema.program).substr(0, space);
  const std::string_view command = std::string_view(schema.program).substr(space + 1);
  const auto refuse = [](const std::string& why) { return Exit{1, true, "Error: " + why + "\n"}; };
  bool help = words.empty();
  for (auto word = words.begin(); word != words.end(); ++word) {
    if (*word == command) return std::nullopt;
    help = help || *word == "--help" || *word == "-h" || *word == "help";
    if (help) break;
    if (!word->starts_with('-')) {
      const auto position = std::ranges::count(parent, ' ') + (word - words.begin()) + 1;
      return refuse(fmt::format("unknown command for {}: argument {}; use {}", quote(parent),
                                position, quote(command)));
    }
    if (takes_next_word(schema, *word) && word + 1 != words.end()) ++word;
  }
  if (help) return Exit{0, false, help_text(schema)};
  return refuse("the command " + quote(command) + " is missing: " + schema.program + " [flags]");
}

}  // namespace gatehouse::config
