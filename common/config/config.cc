#include "common/config/config.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <iterator>
#include <optional>
#include <set>

#include "common/base/check.h"
#include "common/base/redact.h"
#include "common/base/spelling.h"
#include "common/config/file.h"
#include "common/config/flags.h"
#include "common/config/option_value.h"

namespace gatehouse::config {

namespace {

Exit failure(std::string message, int code = 1) {
  return Exit{.code = code, .to_stderr = true, .text = std::move(message) + "\n"};
}

Exit flag_failure(const Schema& schema, const FlagError& error) {
  // cobra says "Error: " before it.
  std::string text = schema.syntax == Syntax::kCobra ? "Error: " + error.message : error.message;
  if (!error.nearest.empty()) text += "\nDid you mean --" + error.nearest + "?";
  if (!error.hint.empty()) text += "\n" + error.hint + ".";
  Exit exit = error.mention_help ? usage_error(schema, text) : failure(text);
  exit.code = error.exit_code;
  return exit;
}

std::string suggestion(const std::string& nearest) {
  return nearest.empty() ? "" : "; did you mean " + nearest + "?";
}

// Kubernetes sets these for a Service whose name matches the prefix.
bool is_service_link(std::string_view name) {
  return name.ends_with("_PORT") || name.find("_PORT_") != std::string_view::npos ||
         name.ends_with("_SERVICE_HOST");
}

bool turns_on(std::string_view text) { return !text.empty() && text != "false"; }

// Why a name or path is probably not what its author meant, or "". Does not quote the text.
std::string doubt_about_text(const std::string& text) {
  if (text == "true" || text == "false")
    return "is not a switch, so true and false are taken as names";
  if (text.starts_with("~/")) return "begins with ~, which is not expanded; give the full path";
  // Also $NAME and $(NAME), but not the dollar sign that ends the name of a Windows share.
  const auto begins_variable = [](char first, char next) {
    return first == '$' && (next == '{' || next == '(' || (next >= 'A' && next <= 'Z'));
  };
  if (std::ranges::adjacent_find(text, begins_variable) != text.end()) {
    return "contains $, but variables are not expanded";
  }
  return "";
}

std::string doubt_about_value(const Option& option, const Value& value) {
  if (option.secret || option.value_optional) return "";
  if (option.type == Type::kString) return doubt_about_text(std::get<std::string>(value));
  if (option.type != Type::kList) return "";
  for (const std::string& text : std::get<std::vector<std::string>>(value)) {
    if (std::string doubt = doubt_about_text(text); !doubt.empty()) return doubt;
  }
  return "";
}

// A value from one source, and what messages call the place it came from.
struct Given {
  Value value;
  std::string place;
  std::string line;  // "<file>:<line>"
};
using GivenValues = std::vector<std::optional<Given>>;  // as Schema::options

// The table itself: names are unique, defaults are readable.
void check_schema(const Schema& schema) {
  std::set<std::string> names;
  for (const Option& option : schema.options) {
    CHECK_MSG(!option.name.empty() && names.insert(option.name).second, option.name);
    CHECK_MSG(option.type != Type::kEnum || !option.choices.empty(), option.name);
  }
  CHECK_MSG(schema.config_file_option.empty() || names.count(schema.config_file_option) == 1,
            schema.config_file_option);
  for (const std::string& name : schema.main_flags) CHECK_MSG(names.contains(name), name);
  if (!schema.items.key.empty()) check_schema(item_schema(schema));
}

Value default_value(const Option& option) {
  Option unchecked = option;
  unchecked.validate = nullptr;
  std::string text = option.default_text;
  if (text.empty()) {
    switch (option.type) {
      case Type::kString:
      case Type::kList:
      case Type::kEnum:
        break;
      case Type::kBool:
        text = "false";
        break;
      default:
        text = "0";
    }
  }
  Result<Value> value = parse_value(unchecked, text);
  CHECK_MSG(value.ok(), option.name);
  return *std::move(value);
}

}  // namespace

// Collects the sources, then merges them.
class Loader {
 public:
  explicit Loader(const Schema& schema) : schema_(schema) { check_schema(schema); }

  // The help, or, unless `go_on`, a command line that does not parse. Other mistakes are collected.
  std::optional<Exit> run(const Input& input, bool go_on) {
    Flags flags = parse_flags(schema_, input.arguments);
    if (!flags.errors.empty() && !go_on) return flag_failure(schema_, flags.errors.front());
    if (flags.help) return Exit{0, false, help_text(schema_)};
    for (FlagError& error : flags.errors) {
      if (!error.nearest.empty()) error.message += suggestion("--" + error.nearest);
      mistakes_.push_back({std::move(error.option), std::move(error.message)});
      if (!error.hint.empty()) flags.warnings.push_back(std::move(error.hint));
    }
    settings_.warnings_ = std::move(flags.warnings);
    GivenValues from_flags(schema_.options.size());
    for (size_t i = 0; i < schema_.options.size(); ++i) {
      std::optional<Value>& value = flags.values[i];
      if (value.has_value()) from_flags[i] = Given{*std::move(value), "--" + option(i).name};
    }

    GivenValues from_environment(schema_.options.size());
    GivenValues from_file(schema_.options.size());
    const std::string path = config_file(from_flags, input.environment);
    const bool file_only = !path.empty() && schema_.file_mode == Schema::FileMode::kExclusive;
    if (file_only) {
      ignore(from_flags);
      ignore(input.environment, &from_environment);
    } else {
      find_conflict(from_flags, input.environment);
      read_environment(input.environment, &from_environment);
    }
    if (!path.empty()) read_file(path, &from_file);
    for (size_t i = 0; i < schema_.options.size(); ++i) {
      settle(i, from_flags[i], from_environment[i], from_file[i]);
    }
    judge_empty();
    settle_items(path);
    judge_ignored(/*checking=*/go_on);
    return std::nullopt;
  }

  Result<Settings> run_text(const std::string& name, const std::string& text,
                            InvalidFields invalid) {
    const bool skip = invalid == InvalidFields::kSkip;
    Result<FileContent> content =
        parse_config_text(schema_, name, text, skip ? Documents::kOnlyFirst : Documents::kFirst);
    if (!content.ok()) return content.status();
    if (skip) std::erase_if(content->mistakes, [](const Mistake& m) { return !m.option.empty(); });
    if (content->second_document_line > 0) {
      return invalid_argument(name + ": more than one document; give one at a time");
    }
    if (!content->mistakes.empty()) return invalid_argument(content->mistakes.front().text);
    if (!content->unknown.empty()) {
      return invalid_argument(content->unknown.front().place + ": unknown key");
    }
    settings_.warnings_ = std::move(content->warnings);
    std::optional<Given> none;
    for (size_t i = 0; i < schema_.options.size(); ++i) {
      std::optional<Given> given;
      std::optional<FileValue>& value = content->values[i];
      if (value.has_value()) given = Given{std::move(value->value), name};
      settle(i, none, none, given);
    }
    items_ = std::move(content->items);
    settle_items(name);
    if (!mistakes_.empty()) return invalid_argument(mistakes_.front().text);
    return std::move(settings_);
  }

  Result<Listed> run_items(const std::string& path, const std::string& text) {
    Result<FileContent> content = parse_config_text(schema_, path, text, Documents::kAll);
    if (!content.ok()) return content.status();
    if (content->blank) {
      return invalid_argument(path + " is empty; to declare nothing, write \"" + schema_.items.key +
                              ": []\"");
    }
    Listed listed{.key = content->list_key};
    for (Mistake& mistake : content->mistakes) listed.mistakes.push_back(std::move(mistake.text));
    for (UnknownKey& key : content->unknown) listed.unknown_keys.push_back(std::move(key.place));
    // The file's list of mistakes has their texts; here they still say whose they are.
    std::erase_if(content->items, [](const FileContent& item) {
      return !item.mistakes.empty() || !item.unknown.empty();
    });
    items_ = std::move(content->items);
    settle_items(path);
    for (Mistake& mistake : mistakes_) listed.mistakes.push_back(std::move(mistake.text));
    listed.items = std::move(settings_.items_);
    return listed;
  }

  Settings& settings() { return settings_; }
  std::vector<Mistake>& mistakes() { return mistakes_; }

 private:
  const Option& option(size_t i) const { return schema_.options[i]; }
  bool is_config_file(size_t i) const { return option(i).name == schema_.config_file_option; }
  void warn(std::string text) { settings_.warnings_.push_back(std::move(text)); }
  void wrong(size_t i, std::string text) {
    mistakes_.push_back({option(i).name, redact_urls_in(std::move(text))});
  }

  // A setting that has no effect where it stands, or as it is spelled.
  struct Ignored {
    std::string option;    // that it would have turned on, or ""
    std::string mistake;   // the text if it is refused
    std::string warning;   // the text if it is not; "" for none
    bool refused = false;  // even by etcd's rules
    bool fails_check = false;
  };

  // After all values are settled, because a safeguard may be set elsewhere.
  void judge_ignored(bool checking) {
    for (Ignored& each : ignored_) {
      const bool loses_safeguard =
          is_safeguard(schema_, each.option) && !has_effective_value(each.option);
      if (!schema_.etcd_file_rules || each.refused || loses_safeguard ||
          (checking && each.fails_check)) {
        mistakes_.push_back({"", std::move(each.mistake)});
      } else if (!each.warning.empty()) {
        warn(std::move(each.warning));
      }
    }
  }

  // etcd's sample file sets its switches to false, which protects nothing.
  bool has_effective_value(const std::string& name) const {
    const Settings::Entry& entry = settings_.find(name);
    return entry.source != Source::kDefault && entry.value != Value(false) &&
           !value_text(entry.type, entry.value).empty();
  }

  struct Empty {
    std::string option;
    Source source;
    std::string place;
  };

  // After all values are settled.
  void judge_empty() {
    for (const auto& [name, source, place] : empty_) {
      if (!is_safeguard(schema_, name)) continue;
      if (schema_.may_be_empty != nullptr && schema_.may_be_empty(name, source, settings_))
        continue;
      mistakes_.push_back({name, place + " is empty; give it a value, or remove it"});
    }
  }

  // "NAME=value" in its parts.
  static std::pair<std::string_view, std::string_view> split_variable(std::string_view variable) {
    const size_t equals = std::min(variable.find('='), variable.size());
    return {variable.substr(0, equals), variable.substr(std::min(equals + 1, variable.size()))};
  }

  // The option of a variable, or SIZE_MAX.
  size_t find_variable(std::string_view name) const {
    if (schema_.env_prefix.empty()) return SIZE_MAX;
    for (size_t i = 0; i < schema_.options.size(); ++i) {
      if (environment_name(schema_, option(i)) == name) return i;
    }
    return SIZE_MAX;
  }

  // Without the variable's value, which may be a password.
  void note_unrecognized(std::string_view variable, bool has_value) {
    const std::string& prefix = schema_.env_prefix;
    const std::string text = "unrecognized environment variable " + std::string(variable);
    // Images record the version of what they install.
    if (is_service_link(variable) || variable == prefix + "VERSION") return warn(text);
    std::vector<std::string> names;
    for (const Option& each : schema_.options) {
      const std::string name = environment_name(schema_, each);
      if (!each.hidden && name.starts_with(prefix)) names.push_back(name.substr(prefix.size()));
    }
    // A variable may also differ from the flag by the word for the kind of its value.
    std::string word(variable.substr(prefix.size()));
    if (word.ends_with("_ENDPOINT_URL")) word.resize(word.rfind('_'));
    if (std::ranges::count(names, word + "_FILE") != 0) word += "_FILE";
    const std::string nearest = nearest_name(word, names);
    if (nearest.empty()) return warn(text);
    const std::string advice = text + suggestion(prefix + nearest);
    // Scripts and images have their own variables, such as ETCD_CONF_FILE, that resemble ours.
    const bool meant = equals_ignoring_separators(variable, prefix + nearest);
    ignored_.push_back({.mistake = advice, .warning = advice, .refused = meant && has_value});
  }

  void read_environment(const std::vector<std::string_view>& environment, GivenValues* given) {
    if (schema_.env_prefix.empty()) return;
    for (const std::string_view variable : environment) {
      const auto [name, text] = split_variable(variable);
      const size_t i = find_variable(name);
      if (i == SIZE_MAX) {
        if (name.starts_with(schema_.env_prefix)) note_unrecognized(name, !text.empty());
        continue;
      }
      if (text.empty()) {  // as unset, as in etcd
        empty_.push_back({option(i).name, Source::kEnvironment, std::string(name)});
        continue;
      }
      Result<Value> value = parse_value(option(i), text);
      if (!value.ok()) {
        wrong(i, "invalid value " + quote(text) + " for " + std::string(name) + ": " +
                     value.status().message());
        continue;
      }
      (*given)[i] = Given{*std::move(value), std::string(name)};
    }
  }

  std::string config_file(const GivenValues& from_flags,
                          const std::vector<std::string_view>& environment) const {
    for (size_t i = 0; i < schema_.options.size(); ++i) {
      if (!is_config_file(i) || !from_flags[i].has_value()) continue;
      const auto& path = std::get<std::string>(from_flags[i]->value);
      if (!path.empty()) return path;
    }
    for (const std::string_view variable : environment) {
      const auto [name, text] = split_variable(variable);
      const size_t i = find_variable(name);
      if (i != SIZE_MAX && is_config_file(i)) return std::string(text);
    }
    return "";
  }

  void read_file(const std::string& path, GivenValues* given) {
    Result<FileContent> content = read_config_file(schema_, path);
    if (!content.ok()) {
      mistakes_.push_back({"", content.status().message()});
      return;
    }
    for (const std::string& text : content->warnings) warn(text);
    note_ignored_keys(*content, path);
    std::move(content->mistakes.begin(), content->mistakes.end(), std::back_inserter(mistakes_));
    take(*content, path, "", given);
    items_ = std::move(content->items);
  }

  void note_unknown_key(const UnknownKey& key) {
    const auto& ignored = schema_.ignored_keys;
    const auto known = std::ranges::find(ignored, key.key, [](const auto& p) { return p.first; });
    if (known == ignored.end()) {
      const std::string advice = key.is_flag ? "; this setting is available only as a flag"
                                 : key.nearest.empty() ? "; correct or remove it"
                                                       : suggestion(key.nearest);
      ignored_.push_back({.mistake = fmt::format("{}: unknown key{}", key.place, advice),
                          .warning = fmt::format("{}: unknown key, ignored{}", key.place, advice),
                          .refused = key.value != UnknownKey::Value::kNone,
                          .fails_check = true});
      return;
    }
    Ignored note{.warning = key.place + ": unknown key, ignored"};
    const auto successor = std::ranges::find(schema_.options, known->second, &Option::name);
    if (successor != schema_.options.end() && key.value == UnknownKey::Value::kOther) {
      note.option = successor->name;
      note.mistake = fmt::format("{}: has no effect; set {}", key.place, file_key(*successor));
    }
    ignored_.push_back(std::move(note));
  }

  void note_ignored_keys(const FileContent& content, const std::string& path) {
    for (const UnknownKey& key : content.unknown) note_unknown_key(key);
    for (const UnknownKey& key : content.misplaced) {
      ignored_.push_back(
          {.mistake = key.place + ": options are read only from the first document; move it there",
           .refused = key.value != UnknownKey::Value::kNone});
    }
    for (const auto& [name, place] : content.without_value) {
      if (schema_.etcd_file_rules) {
        empty_.push_back({name, Source::kFile, place});
      } else {
        mistakes_.push_back({"", place + " is empty; give it a value, or remove it"});
      }
    }
    if (schema_.etcd_file_rules && content.second_document_line > 0) {
      warn(path + ":" + std::to_string(content.second_document_line) +
           ": a second document, ignored; only the first one is read");
    }
  }

  void take(FileContent& content, const std::string& path, const std::string& prefix,
            GivenValues* given) const {
    for (size_t i = 0; i < schema_.options.size(); ++i) {
      std::optional<FileValue>& value = content.values[i];
      if (!value.has_value() || is_config_file(i)) continue;
      const std::string line = path + ":" + std::to_string(value->line);
      (*given)[i] = Given{std::move(value->value),
                          (line + ": ").append(prefix).append(file_key(option(i))), line};
    }
  }

  // kExclusive: what was given beside the file does not count.
  void ignore(GivenValues& flags) {
    for (size_t i = 0; i < schema_.options.size(); ++i) {
      if (!flags[i].has_value() || is_config_file(i) || option(i).beside_file) continue;
      note_excluded(i, flags[i]->place, value_text(option(i).type, flags[i]->value));
      flags[i].reset();
    }
  }
  void ignore(const std::vector<std::string_view>& environment, GivenValues* given) {
    for (const std::string_view variable : environment) {
      const auto [name, text] = split_variable(variable);
      const size_t i = find_variable(name);
      if (i == SIZE_MAX || text.empty()) continue;
      if (is_config_file(i)) {
        (*given)[i] = Given{std::string(text), std::string(name)};
      } else {
        note_excluded(i, std::string(name), text);
      }
    }
  }
  void note_excluded(size_t i, const std::string& place, std::string_view text) {
    const std::string key = file_key(option(i));
    const std::string remedy = key.empty() ? "remove it, or use flags instead of the file"
                                           : "set " + key + " in the file, or remove it";
    ignored_.push_back(
        {.option = turns_on(text) ? option(i).name : "",
         .mistake = place + " would be ignored, because a configuration file is given; " + remedy,
         .warning = place + " is ignored, because a configuration file is given"});
  }

  void find_conflict(const GivenValues& from_flags,
                     const std::vector<std::string_view>& environment) {
    if (schema_.env_conflict != Schema::EnvConflict::kError) return;
    for (const std::string_view variable : environment) {
      const std::string_view name = split_variable(variable).first;
      const size_t i = find_variable(name);
      if (i == SIZE_MAX || !from_flags[i].has_value()) continue;
      wrong(i, "conflicting environment variable " + quote(name) +
                   " is shadowed by corresponding command-line flag (either unset environment "
                   "variable or disable flag)");
    }
  }

  // Takes the value of the strongest source. An item passes the program's value as `inherited`.
  void settle(size_t i, std::optional<Given>& flag, std::optional<Given>& environment,
              std::optional<Given>& file, const Value* inherited = nullptr) {
    Settings::Entry entry{.name = option(i).name,
                          .type = option(i).type,
                          .value = default_value(option(i)),
                          .secret = option(i).secret};
    const std::pair<std::optional<Given>*, Source> sources[] = {
        {&flag, Source::kFlag}, {&environment, Source::kEnvironment}, {&file, Source::kFile}};
    for (const auto& [given, source] : sources) {
      if (!given->has_value()) continue;
      if (!option(i).rejected.empty() && (*given)->value != entry.value) {
        wrong(i, (*given)->place + " " + option(i).rejected);
        break;
      }
      if (!option(i).deprecated.empty()) {
        warn((*given)->place + " is deprecated: " + option(i).deprecated);
      }
      if (const std::string doubt = doubt_about_value(option(i), (*given)->value); !doubt.empty()) {
        if (is_safeguard(schema_, entry.name)) {
          wrong(i, (*given)->place + " " + doubt);
        } else {
          warn((*given)->place + " " + doubt);
        }
      }
      // An item has no other way to do without the program's value.
      const Value empty = std::string();
      if ((*given)->value == empty && (inherited == nullptr || *inherited == empty)) {
        empty_.push_back({entry.name, source, (*given)->place});
      }
      entry.value = std::move((*given)->value);
      entry.source = source;
      entry.line = std::move((*given)->line);
      break;
    }
    if (entry.source == Source::kDefault && inherited != nullptr) entry.value = *inherited;
    settings_.entries_.push_back(std::move(entry));
  }

  // After the program's own options, whose values are the items' defaults.
  void settle_items(const std::string& path) {
    const Schema schema = item_schema(schema_);
    for (size_t n = 0; n < items_.size(); ++n) {
      Loader item(schema);
      GivenValues given(schema.options.size());
      item.take(items_[n], path, item_prefix(schema_, n), &given);
      std::optional<Given> none;
      for (size_t i = 0; i < schema.options.size(); ++i) {
        const Option& option = item.option(i);
        item.settle(i, none, none, given[i],
                    option.in_items ? &settings_.find(option.name).value : nullptr);
      }
      item.judge_empty();
      item.items_ = std::move(items_[n].items);
      item.settle_items(path);
      std::move(item.settings_.warnings_.begin(), item.settings_.warnings_.end(),
                std::back_inserter(settings_.warnings_));
      for (Mistake& mistake : item.mistakes_) {
        mistakes_.push_back({item_prefix(schema_, n) + mistake.option, std::move(mistake.text)});
      }
      settings_.items_.push_back(std::move(item.settings_));
    }
  }

  const Schema& schema_;
  Settings settings_;
  std::vector<FileContent> items_;
  std::vector<Ignored> ignored_;
  std::vector<Empty> empty_;
  std::vector<Mistake> mistakes_;
};

Loaded load(const Schema& schema, const Input& input) {
  Loader loader(schema);
  if (std::optional<Exit> exit = loader.run(input, /*go_on=*/false)) return *std::move(exit);
  if (loader.mistakes().empty()) return std::move(loader.settings());
  Exit exit = failure(loader.mistakes().front().text);
  exit.warnings = loader.settings().warnings();
  return exit;
}

bool has_flag(const Schema& schema, const Input& input, std::string_view name) {
  const Flags flags = parse_flags(schema, input.arguments);
  for (size_t i = 0; i < schema.options.size(); ++i) {
    if (schema.options[i].name == name) return flags.values[i] == Value(true);
  }
  return false;
}

std::variant<Checked, Exit> check(const Schema& schema, const Input& input) {
  Loader loader(schema);
  if (std::optional<Exit> exit = loader.run(input, /*go_on=*/true)) return *std::move(exit);
  return Checked{std::move(loader.settings()), std::move(loader.mistakes())};
}

void print(const Exit& exit) {
  for (const std::string& warning : exit.warnings) {
    std::fprintf(stderr, "warning: %s\n", warning.c_str());
  }
  std::fputs(exit.text.c_str(), exit.to_stderr ? stderr : stdout);
}

Result<Settings> load_text(const Schema& schema, const std::string& name, const std::string& text,
                           InvalidFields invalid) {
  return Loader(schema).run_text(name, text, invalid);
}

Result<Listed> load_items(const Schema& schema, const std::string& path, const std::string& text) {
  return Loader(schema).run_items(path, text);
}

Exit usage_error(const Schema& schema, std::string_view message) {
  return failure(std::string(message) + "\nRun '" + schema.program + " --help' for usage.");
}

}  // namespace gatehouse::config
