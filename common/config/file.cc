#include "common/config/file.h"

#include <yaml-cpp/yaml.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <memory>
#include <optional>
#include <set>
#include <sstream>
#include <system_error>

#include "common/base/ascii.h"
#include "common/base/redact.h"
#include "common/base/saved_text.h"
#include "common/base/spelling.h"
#include "common/base/trim.h"
#include "common/base/utf8.h"
#include "common/config/option_value.h"
#include "common/config/values.h"
#include "common/config/yaml_documents.h"

namespace gatehouse::config {

namespace {

constexpr std::string_view kNoBreakSpace = "\xc2\xa0";
constexpr char kExpectedMapping[] = "expected a mapping of keys to values";

// A suffix for an error message if some line's indentation contains `blank`, which looks correct in
// an editor; otherwise "". A line other than 0 restricts the search to that line.
std::string indentation_hint(const std::string& text, std::string_view blank, const char* name,
                             int only_line = 0) {
  std::istringstream lines(text);
  int number = 1;
  for (std::string line; std::getline(lines, line); ++number) {
    if (only_line != 0 && number != only_line) continue;
    const size_t found = line.find(blank);
    if (found != std::string::npos && found <= line.find_first_not_of(" \t-")) {
      return " (line " + std::to_string(number) + " is indented with " + name +
             "; use ordinary spaces)";
    }
  }
  return "";
}

// The same for other artifacts of text that was copied from a web page.
std::string paste_hint(const std::string& text) {
  std::istringstream lines(text);
  const std::string colon_and_blank = ':' + std::string(kNoBreakSpace);
  int number = 1;
  for (std::string line; std::getline(lines, line); ++number) {
    const std::string start = " (line " + std::to_string(number);
    if (line.starts_with("```")) return start + " is a Markdown fence; remove it)";
    if (line.find(colon_and_blank) != std::string::npos) {
      return start + " has a no-break space after a colon; use an ordinary space)";
    }
  }
  return "";
}

// YAML takes a line such as "password:secret" for a key.
std::string without_value(const std::string& key) {
  const size_t separator = key.find_first_of(":= ");
  const bool has_more = separator != std::string::npos && separator + 1 < key.size();
  return has_more ? key.substr(0, separator + 1) + "..." : key;
}

UnknownKey::Value kind_of_value(const YAML::Node& node) {
  using enum UnknownKey::Value;
  if (!node.IsScalar()) return node.size() > 0 ? kOther : kNone;
  if (node.Scalar().empty()) return kNone;
  return node.Scalar() == "false" ? kFalse : kOther;
}

// etcd's files hold durations as integers, in nanoseconds.
bool is_bare_duration(const Option& option, const std::string& text) {
  return option.type == Type::kDuration && !text.empty() &&
         text.find_first_not_of("0123456789", text[0] == '-' ? 1 : 0) == std::string::npos;
}

// Whether a bare number is too small to have been meant as nanoseconds.
bool lacks_unit(const Option& option, const YAML::Node& node, const Value& value) {
  if (!node.IsScalar() || !is_bare_duration(option, node.Scalar())) return false;
  const auto duration = std::get<std::chrono::nanoseconds>(value);
  return duration.count() > 0 && duration < std::chrono::milliseconds(1);
}

// The keys and sections that a file may have.
std::vector<std::string> known_keys(const Schema& schema) {
  std::vector<std::string> keys = schema.keys_of_others;
  if (!schema.items.key.empty()) keys.push_back(schema.items.key);
  for (const Option& option : schema.options) {
    const std::string key = file_key(option);
    if (key.empty()) continue;
    keys.push_back(key);
    for (size_t dot = key.find('.'); dot != std::string::npos; dot = key.find('.', dot + 1)) {
      keys.push_back(key.substr(0, dot));
    }
  }
  return keys;
}

class Reader {
 public:
  // `prefix` is what messages put before a key.
  Reader(const Schema& schema, std::string name, std::string prefix = "")
      : schema_(schema), name_(std::move(name)), prefix_(std::move(prefix)) {
    content_.values.resize(schema.options.size());
  }

  // Throws YAML::Exception.
  Result<FileContent> read(const std::string& text, Documents documents) {
    text_ = text;
    if (documents != Documents::kOnlyFirst) check_quotes(text);
    if (documents == Documents::kAll) {
      for (const YAML::Node& root : load_documents(text)) read_document(root);
    } else {
      read_document(YAML::Load(text));
      if (documents == Documents::kFirst)
        content_.second_document_line = second_document_line(text);
      if (content_.second_document_line > 0) find_misplaced(text);
    }
    content_.blank = trim(text).empty();
    content_.has_content = content_.has_content || content_.second_document_line > 0;
    return std::move(content_);
  }

 private:
  void read_document(const YAML::Node& root) {
    content_.has_content = content_.has_content || !root.IsNull();
    if (root.IsNull() || (root.IsMap() && root.size() == 0)) {  // empty, or comments only
      content_.warnings.push_back("no settings in " + name_);
    } else if (root.IsMap()) {
      read_map(root, "");
    } else {
      wrong(root, "", kExpectedMapping);
    }
  }

  void find_misplaced(const std::string& text) {
    try {
      const std::vector<YAML::Node> documents = load_documents(text);
      for (size_t i = 1; i < documents.size(); ++i) {
        const YAML::Node& root = documents[i];
        if (root.IsNull()) continue;
        if (!root.IsMap()) throw YAML::ParserException(root.Mark(), kExpectedMapping);
        for (const auto& [name, node] : merged_entries(root)) {
          const std::string key = ascii::lower(name.Scalar());
          if (std::ranges::count(schema_.keys_of_others, key) > 0) continue;
          if (defines_anchor(name, node)) continue;
          content_.misplaced.push_back(unknown_key(name, node, key));
        }
      }
    } catch (const YAML::Exception&) {
      // etcd does not parse further documents.
      if (!schema_.etcd_file_rules) throw;
    }
  }

  // "defaults: &name {...}" exists to be merged elsewhere, so its key is not a misspelling. If
  // nothing refers to it, it may hold a safeguard that would be lost.
  bool defines_anchor(const YAML::Node& key, const YAML::Node& value) const {
    const auto start = static_cast<size_t>(value.Mark().pos);
    const bool alias = value.Mark().pos < key.Mark().pos;
    if (!value.IsMap() || alias || start >= text_.size() || text_[start] != '&') return false;
    const std::string_view anchor = text_.substr(start + 1);
    const std::string reference =
        '*' + std::string(anchor.substr(0, anchor.find_first_of(" \t\n{")));
    return schema_.safeguards.empty() || text_.find(reference) != std::string_view::npos;
  }

  // "<file>:<line>: <key>", without what is not there.
  std::string place(const YAML::Node& node, const std::string& key) const {
    std::string text = name_;
    if (!node.Mark().is_null()) text += ":" + std::to_string(node.Mark().line + 1);
    return key.empty() ? text : text + ": " + prefix_ + key;
  }
  void wrong(const YAML::Node& node, const std::string& key, const std::string& what,
             const std::string& option = "") {
    content_.mistakes.push_back({option, place(node, key) + ": " + redact_urls_in(what)});
  }

  // Built on first use, because every item of a list has a reader, and only misspellings need it.
  const std::vector<std::string>& known() {
    if (known_keys_.empty()) known_keys_ = known_keys(schema_);
    return known_keys_;
  }

  UnknownKey unknown_key(const YAML::Node& name, const YAML::Node& node, const std::string& key) {
    UnknownKey unknown{
        .key = key, .place = place(name, without_value(key)), .value = kind_of_value(node)};
    if (name.Scalar().starts_with(kNoBreakSpace)) {
      unknown.place += " (indented with no-break spaces)";
    }
    // Finding the nearest key takes time, which a file of something else is not worth.
    constexpr size_t kMaxSuggestions = 100;
    if (content_.unknown.size() + content_.misplaced.size() >= kMaxSuggestions) return unknown;
    const auto& options = schema_.options;
    const auto flag = std::ranges::find(options, key, &Option::name);
    // A flag's key may be in a section.
    unknown.nearest = flag != options.end() ? file_key(*flag) : nearest_name(key, known());
    unknown.is_flag = flag != options.end() && unknown.nearest.empty();
    return unknown;
  }

  // Other programs give a tag such as !ENV a meaning. Without it, the value would be a wrong one.
  bool refuse_tag(const YAML::Node& node, const std::string& key, const std::string& option = "") {
    if (schema_.drops_yaml_tags || !has_foreign_tag(node)) return false;
    // The tag is not quoted, because it may be a password that begins with '!'.
    wrong(node, key, "YAML tags are not supported; write the value, in quotes if it begins with !",
          option);
    return true;
  }

  void read_map(const YAML::Node& map, const std::string& prefix) {
    if (refuse_tag(map, "")) return;
    const auto entries = merged_entries(map);
    std::set<std::string> written;
    for (const auto& pair : entries) written.insert(prefix + ascii::lower(pair.first.Scalar()));
    std::set<std::string> seen;
    for (const auto& pair : entries) {
      if (!pair.first.IsScalar()) {
        wrong(pair.first, prefix, "a key must be a plain word");
        continue;
      }
      if (refuse_tag(pair.first, "")) continue;
      // etcd's reader does not mind the case of keys; ours are in small letters.
      std::string key = prefix + ascii::lower(pair.first.Scalar());
      std::string hyphenated = key;
      std::ranges::replace(hyphenated, '_', '-');
      // If a file has both spellings, the one with underscores stays unknown.
      const bool respelled = hyphenated != key && !schema_.etcd_file_rules &&
                             !written.contains(hyphenated) &&
                             std::ranges::count(known(), hyphenated) > 0;
      if (respelled) key = hyphenated;
      if (seen.insert(key).second) {
        read_entry(pair.first, pair.second, key);
      } else {
        wrong(pair.first, key, "given twice");
      }
    }
  }

  void read_entry(const YAML::Node& name, const YAML::Node& node, const std::string& key) {
    if (!schema_.items.key.empty() && key == schema_.items.key) return read_items(name, node);
    const auto& others = schema_.keys_of_others;
    if (std::find(others.begin(), others.end(), key) != others.end()) return;
    bool is_section = false;
    std::optional<size_t> own;
    for (size_t i = 0; i < schema_.options.size(); ++i) {
      const std::string option_key = file_key(schema_.options[i]);
      if (option_key == key) own = i;
      is_section = is_section || option_key.starts_with(key + ".");
    }
    // "check: tcp", or "check: {http: /healthz}".
    if (own && !(is_section && node.IsMap())) return read_option(*own, name, node, key);
    if (!is_section) {
      if (!defines_anchor(name, node)) content_.unknown.push_back(unknown_key(name, node, key));
    } else if (node.IsMap()) {
      read_map(node, key + ".");
    } else if (!node.IsNull()) {
      wrong(name, key, kExpectedMapping);
    }
  }

  void read_items(const YAML::Node& name, const YAML::Node& node) {
    if (refuse_tag(node, schema_.items.key)) return;
    if (node.IsNull()) {
      content_.list_key = std::max(content_.list_key, ListKey::kWithoutValue);
      return content_.without_value.push_back({"", place(name, schema_.items.key)});
    }
    if (!node.IsSequence()) return wrong(name, schema_.items.key, "expected a list of mappings");
    content_.list_key = ListKey::kList;
    const Schema schema = item_schema(schema_);
    for (const YAML::Node& item : node) {
      Reader reader(schema, name_, prefix_ + item_prefix(schema_, content_.items.size()));
      if (!item.IsMap()) {
        wrong(item, schema_.items.key, "expected a mapping of keys to values for each item");
        continue;
      }
      reader.read_map(item, "");
      FileContent& content = reader.content_;
      for (Mistake& mistake : content.mistakes) {
        content_.mistakes.push_back({reader.prefix_ + mistake.option, std::move(mistake.text)});
      }
      // No mere warning: what a misspelt key was to keep apart would be together.
      for (const UnknownKey& unknown : content.unknown) {
        content_.mistakes.push_back({"", unknown.place + ": unknown key"});
      }
      content_.without_value.insert(content_.without_value.end(), content.without_value.begin(),
                                    content.without_value.end());
      content_.items.push_back(std::move(content));
    }
  }

  // "key:" alone gives no value. A schema in which it has a meaning declares a boolean option whose
  // name is the key with its colon.
  void note_empty(size_t index, const YAML::Node& name, const std::string& key) {
    content_.without_value.push_back({schema_.options[index].name, place(name, key)});
    const std::string marker = key.ends_with(':') ? key : key + ':';
    for (size_t i = 0; i < schema_.options.size(); ++i) {
      if (schema_.options[i].name != marker) continue;
      content_.values[i] = FileValue{Value(true), name.Mark().line + 1};
    }
  }

  void read_option(size_t index, const YAML::Node& name, const YAML::Node& node,
                   const std::string& key) {
    if (node.IsNull()) return note_empty(index, name, key);
    const Option& option = schema_.options[index];
    if (refuse_tag(node, key, option.name)) return;
    for (const auto& element : node) {
      if (refuse_tag(node.IsMap() ? element.second : YAML::Node(element), key, option.name)) return;
    }
    const bool scalar = node.IsScalar() && !option.verbatim;
    Result<Value> value = scalar ? from_scalar(option, node) : from_other(option, node);
    if (!value.ok()) return wrong(name, key, value.status().message(), option.name);
    if (lacks_unit(option, node, *value)) {
      const std::string& number = node.Scalar();
      const std::string text = number + " needs a unit (such as " + number + "s)";
      if (!schema_.etcd_file_rules || is_safeguard(schema_, option.name)) {
        return wrong(name, key, text, option.name);
      }
      content_.warnings.push_back(place(name, key) + ": " + text +
                                  "; as in etcd, it now means nanoseconds");
    }
    content_.values[index] = FileValue{*std::move(value), name.Mark().line + 1};
  }

  static Result<Value> from_scalar(const Option& option, const YAML::Node& node) {
    std::string text = node.Scalar();
    const bool quoted = node.Tag() == "!";
    if (is_bare_duration(option, text)) text += "ns";
    if (option.type == Type::kBool && !quoted) {
      // YAML 1.1, which etcd's reader follows.
      for (const char* yes : {"yes", "Yes", "YES", "on", "On", "ON", "y", "Y"}) {
        if (text == yes) text = "true";
      }
      for (const char* no : {"no", "No", "NO", "off", "Off", "OFF", "n", "N"}) {
        if (text == no) text = "false";
      }
    }
    Result<Value> value = parse_value(option, text);
    if (value.ok()) return value;
    return invalid_argument("invalid value " + quote(node.Scalar()) + ": " +
                            value.status().message());
  }

  static Result<Value> from_other(const Option& option, const YAML::Node& node) {
    if (option.type != Type::kList) return invalid_argument("expected a single value");
    std::vector<std::string> items;
    if (node.IsSequence()) {
      for (const YAML::Node& item : node) {
        if (!item.IsScalar()) return invalid_argument("expected a list of strings");
        items.push_back(item.Scalar());
      }
    } else if (!option.verbatim) {
      return invalid_argument("expected a list or a comma-separated string");
    } else if (node.IsScalar()) {
      items.push_back(node.Scalar());
    } else {
      for (const auto& [key, text] : merged_entries(node)) {
        if (!text.IsScalar()) return invalid_argument("expected a single value for each key");
        items.push_back(key.Scalar() + ": " + text.Scalar());
      }
    }
    Value value(std::move(items));
    if (option.validate) GATEHOUSE_RETURN_IF_ERROR(option.validate(value));
    return value;
  }

  const Schema& schema_;
  const std::string name_;
  const std::string prefix_;
  std::vector<std::string> known_keys_;  // see known()
  std::string_view text_;  // empty for an item, whose unknown keys are always errors
  FileContent content_;
};

Result<std::string> read_all(const std::string& path) {
  const auto failure = [&] {
    return invalid_argument("cannot read configuration file " + path + ": " +
                            std::system_category().message(errno));
  };
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(std::fopen(path.c_str(), "rbe"),
                                                             &std::fclose);
  if (file == nullptr) return failure();
  std::string text(kMaxConfigFileBytes + 1, '\0');
  text.resize(std::fread(text.data(), 1, text.size(), file.get()));
  if (std::ferror(file.get()) != 0) return failure();
  if (text.size() > kMaxConfigFileBytes) {
    return invalid_argument("configuration file " + path + " is larger than " +
                            std::to_string(kMaxConfigFileBytes) + " bytes");
  }
  return text;
}

// yaml-cpp passes any byte on, and takes one of the control characters for the end of the file.
Status check_characters(const std::string& name, std::string_view text) {
  for (int line = 1; !text.empty();) {
    const auto byte = static_cast<unsigned char>(text.front());
    const size_t length = utf8_character_length(text);
    const bool control = std::iscntrl(byte) != 0 && byte != '\t' && byte != '\n';
    if (length == 0 || control) {
      return invalid_argument(control ? "a control character (" + std::to_string(byte) + ")"
                                      : "not UTF-8; save the file as UTF-8")
          .with_context(name + ":" + std::to_string(line));
    }
    line += byte == '\n' ? 1 : 0;
    text.remove_prefix(length);
  }
  return {};
}

}  // namespace

bool is_safeguard(const Schema& schema, std::string_view option) {
  return std::ranges::find(schema.safeguards, option) != schema.safeguards.end();
}

Schema item_schema(const Schema& schema) {
  Schema item;
  item.safeguards = schema.safeguards;
  item.drops_yaml_tags = schema.drops_yaml_tags;
  item.options = schema.items.options;
  if (!schema.items.nested.empty()) item.items = schema.items.nested.front();
  for (const Option& option : schema.options) {
    if (option.in_items) item.options.push_back(option);
  }
  return item;
}

std::string item_prefix(const Schema& schema, size_t item) {
  return schema.items.key + "[" + std::to_string(item) + "].";
}

Result<FileContent> parse_config_text(const Schema& schema, const std::string& name,
                                      const std::string& text, Documents documents) {
  const Result<std::string> decoded = decode_saved_text(text);
  if (!decoded.ok()) return decoded.status().with_context(name);
  const std::string plain = with_unix_line_ends(*decoded);
  GATEHOUSE_RETURN_IF_ERROR(check_characters(name, plain));
  std::string hint = indentation_hint(plain, kNoBreakSpace, "no-break spaces");
  if (hint.empty()) hint = paste_hint(plain);
  try {
    Result<FileContent> content = Reader(schema, name).read(plain, documents);
    if (content.ok() && !content->mistakes.empty()) content->mistakes.front().text += hint;
    return content;
  } catch (const YAML::Exception& exception) {
    const std::string line =
        exception.mark.is_null() ? "" : ":" + std::to_string(exception.mark.line + 1);
    // Other lines may have tabs that are part of a value.
    if (hint.empty()) hint = indentation_hint(plain, "\t", "tabs", exception.mark.line + 1);
    // yaml-cpp 0.8 appends the anchor's name, which may be an unquoted password after a '*'.
    constexpr char kNoAnchor[] = "the referenced anchor is not defined";
    const std::string why = exception.msg.starts_with(kNoAnchor) ? kNoAnchor : exception.msg;
    return invalid_argument(name + line + ": " + why + hint);
  }
}

Result<FileContent> read_config_file(const Schema& schema, const std::string& path) {
  const Result<std::string> text = read_all(path);
  if (!text.ok()) return text.status();
  Result<FileContent> content = parse_config_text(schema, path, *text);
  // A command that fails leaves its redirected output empty, or with only its heading.
  if (content.ok() && !content->has_content) {
    return invalid_argument("configuration file " + path +
                            " is empty; restore its settings, or write {} to use the defaults");
  }
  return content;
}

}  // namespace gatehouse::config
