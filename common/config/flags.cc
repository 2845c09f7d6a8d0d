#include "common/config/flags.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/redact.h"
#include "common/base/spelling.h"
#include "common/config/option_value.h"

namespace gatehouse::config {

namespace {

// --name=value in its parts.
struct Word {
  std::string_view name;
  std::optional<std::string_view> value;
};

// nullopt: "bad flag syntax".
std::optional<Word> split_word(std::string_view without_dashes) {
  if (without_dashes.empty() || without_dashes[0] == '-' || without_dashes[0] == '=') {
    return std::nullopt;
  }
  const size_t equals = without_dashes.find('=');
  if (equals == std::string_view::npos) return Word{without_dashes, std::nullopt};
  return Word{without_dashes.substr(0, equals), without_dashes.substr(equals + 1)};
}

// What pflag says about a value: the message of the Go function that did not take it.
std::string pflag_reason(Type type, std::string_view text, const std::string& reason) {
  const bool syntax = reason == "parse error";
  if (!syntax && reason != "value out of range") return reason;
  const char* function = nullptr;
  switch (type) {
    case Type::kBool:
      function = "strconv.ParseBool";
      break;
    case Type::kInt64:
      function = "strconv.ParseInt";
      break;
    case Type::kUint64:
    case Type::kUint32:
      function = "strconv.ParseUint";
      break;
    default:
      return reason;
  }
  return std::string(function) + ": parsing " + quote(text) + ": " +
         (syntax ? "invalid syntax" : reason);
}

// Go's "parse error" does not say what was expected.
std::string expected_form(const Option& option) {
  const std::string takes = "--" + option.name + " takes ";
  if (option.type == Type::kBool) return takes + "true or false";
  if (option.type == Type::kDuration) {
    return takes + "a number with a unit (ms, s, m" + (option.days ? ", h or d" : " or h") +
           "), such as 5s";
  }
  if (option.type == Type::kBytes) return takes + "a size, such as 1048576, 64MiB or 2GB";
  return takes + "a whole number" + (option.type == Type::kInt64 ? "" : " from 0") +
         ", without a unit";
}

class Parser {
 public:
  Parser(const Schema& schema, std::span<const std::string_view> arguments)
      : schema_(schema), rest_(arguments), last_position_(arguments.size()) {
    flags_.values.resize(schema.options.size());
    // Of "gatehouse-proxy grpc-proxy start", the arguments include only the last word.
    if (const auto words = static_cast<size_t>(std::ranges::count(schema.program, ' '))) {
      command_ = std::string_view(schema.program).substr(schema.program.rfind(' ') + 1);
      last_position_ += words - 1;
    }
  }

  Flags run() {
    while (!rest_.empty() && !flags_.help) {
      const std::string_view word = rest_.front();
      rest_ = rest_.subspan(1);
      if (!command_.empty() && word == command_) {
        command_ = {};
        previous_ = nullptr;
        continue;
      }
      if (word.size() < 2 || word[0] != '-') {
        stray_word(position());
        break;
      }
      previous_ = nullptr;
      if (word == "--") {
        if (!rest_.empty()) stray_word(position() + 1);
        break;
      }
      if (go()) {
        go_flag(word);
      } else if (word[1] == '-') {
        cobra_flag(word);
      } else {
        // pflag's shorthands: none but -h is defined.
        flags_.help = word[1] == 'h';
        if (!flags_.help) fail_at_argument("unknown shorthand flag", word);
      }
    }
    return std::move(flags_);
  }

 private:
  bool go() const { return schema_.syntax == Syntax::kGoFlag; }

  void fail(std::string message, const std::string& option = "") {
    flags_.errors.push_back({go() ? 2 : 1, redact_urls_in(std::move(message)), true, option});
  }

  // Of the word that was just taken, as the shell counts: $1 is the first after the program.
  size_t position() const { return last_position_ - rest_.size(); }

  // An argument that was not understood is never quoted, because it may hold a password.
  void fail_at_argument(std::string_view what, std::string_view argument) {
    std::vector<std::string> names;
    for (const Option& option : schema_.options) {
      if (!option.hidden) names.push_back(option.name);
    }
    fail(fmt::format("{}: argument {}", what, position()));
    flags_.errors.back().nearest = nearest_flag(argument, names);
  }

  // The next word may be the value of a flag that nobody knows.
  void fail_at_unknown(const Word& word) {
    fail_at_argument(go() ? "flag provided but not defined" : "unknown flag", word.name);
    if (!word.value.has_value() && !rest_.empty() && !rest_.front().starts_with('-')) {
      rest_ = rest_.subspan(1);
    }
  }

  // etcd parses with Go's rules, where the first other word ends the flags, and then refuses it.
  // With pflag's rules other words may stand anywhere; no program of ours takes any.
  void stray_word(size_t at) {
    flags_.errors.push_back({1, fmt::format("argument {} is not a valid flag", at), !go()});
    if (previous_ != nullptr && previous_->type == Type::kList) {
      flags_.errors.back().hint =
          "--" + previous_->name + " takes a list; separate its values with commas, not spaces";
    }
  }

  // The index of the option, or SIZE_MAX.
  size_t find(std::string_view name) const {
    for (size_t i = 0; i < schema_.options.size(); ++i) {
      if (schema_.options[i].name == name) return i;
    }
    return SIZE_MAX;
  }

  // The value in the word, or the next word, which a boolean does not take.
  std::optional<std::string_view> value_of(const Word& word, const Option& option) {
    previous_ = &option;
    if (word.value.has_value()) return word.value;
    if (option.type == Type::kBool || option.value_optional) return "true";
    if (rest_.empty()) return std::nullopt;
    const std::string_view next = rest_.front();
    rest_ = rest_.subspan(1);
    // As after "--namespace $UNSET".
    const std::optional<Word> flag =
        next.starts_with("--") ? split_word(next.substr(2)) : std::nullopt;
    if (flag.has_value() && find(flag->name) != SIZE_MAX) {
      fail("--" + option.name + " has no value, so it would take the flag --" +
               std::string(flag->name) + " as its value; give it one, or remove it",
           option.name);
      return std::nullopt;  // an error about the value would quote that flag's secret
    }
    return next;
  }

  // https://pkg.go.dev/flag#hdr-Command_line_flag_syntax
  void go_flag(std::string_view text) {
    const size_t dashes = text[1] == '-' ? 2 : 1;
    const std::optional<Word> word = split_word(text.substr(dashes));
    if (!word.has_value()) return fail_at_argument("bad flag syntax", text);
    const std::string name(word->name);
    const size_t index = find(name);
    if (index == SIZE_MAX) {
      flags_.help = name == "help" || name == "h";
      if (!flags_.help) fail_at_unknown(*word);
      return;
    }
    const Option& option = schema_.options[index];
    const std::optional<std::string_view> value = value_of(*word, option);
    if (!value.has_value()) return fail("flag needs an argument: -" + name);
    Result<Value> parsed = parse_value(option, *value);
    if (!parsed.ok()) {
      // Go tells a bad duration as any other text that does not parse.
      const bool plain =
          option.type == Type::kDuration && parsed.status().message().starts_with("time: ");
      const std::string reason = plain ? "parse error" : parsed.status().message();
      fail(option.type == Type::kBool
               ? "invalid boolean value " + quote(*value) + " for -" + name + ": " + reason
               : "invalid value " + quote(*value) + " for flag -" + name + ": " + reason,
           name);
      if (reason == "parse error") flags_.errors.back().hint = expected_form(option);
      return;
    }
    std::optional<Value>& slot = flags_.values[index];
    if (option.type == Type::kList && slot.has_value() && *slot != *parsed) {
      flags_.warnings.push_back("--" + name +
                                " is given more than once, and only the last one applies; "
                                "separate its values with commas");
    }
    slot = *std::move(parsed);
  }

  // github.com/spf13/pflag, which cobra uses.
  void cobra_flag(std::string_view text) {
    const std::optional<Word> word = split_word(text.substr(2));
    if (!word.has_value()) return fail_at_argument("bad flag syntax", text);
    const size_t index = find(word->name);
    if (index == SIZE_MAX) {
      flags_.help = word->name == "help";
      if (!flags_.help) fail_at_unknown(*word);
      return;
    }
    const Option& option = schema_.options[index];
    const std::optional<std::string_view> value = value_of(*word, option);
    if (!value.has_value()) return fail("flag needs an argument: " + std::string(text));
    Result<Value> parsed = parse_value(option, *value);
    if (!parsed.ok()) {
      const std::string reason = pflag_reason(option.type, *value, parsed.status().message());
      fail("invalid argument " + quote(*value) + " for \"--" + option.name + "\" flag: " + reason,
           option.name);
      if (reason == "parse error") flags_.errors.back().hint = expected_form(option);
      return;
    }
    std::optional<Value>& slot = flags_.values[index];
    if (slot.has_value() && option.type == Type::kList) {
      auto& items = std::get<std::vector<std::string>>(*slot);
      auto& more = std::get<std::vector<std::string>>(*parsed);
      items.insert(items.end(), more.begin(), more.end());
    } else {
      slot = *std::move(parsed);
    }
  }

  const Schema& schema_;
  std::span<const std::string_view> rest_;
  size_t last_position_;
  std::string_view command_;          // skipped once; "" if the program has none
  const Option* previous_ = nullptr;  // of the flag just before rest_, if that is known
  Flags flags_;
};

}  // namespace

Flags parse_flags(const Schema& schema, std::span<const std::string_view> arguments) {
  return Parser(schema, arguments).run();
}

}  // namespace gatehouse::config
