// Flags + environment + a YAML (or JSON) file into one validated set of values.
//
// A program declares its options as a table and calls load(). Nothing throws; a failure comes back
// as an Exit: the text to print, where, and the process's exit code.
//
//   config::Schema schema;
//   schema.program = "gatehouse-proxy";
//   schema.env_prefix = "GATEHOUSE_PROXY_";
//   schema.config_file_option = "config-file";
//   schema.options = {
//       {.name = "endpoints", .type = Type::kList, .default_text = "127.0.0.1:2379",
//        .group = "Upstream", .help = "members of the cluster"}, …};
//   auto loaded = config::load(schema, {arguments, environment});
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "common/base/result.h"
#include "common/base/status.h"

namespace gatehouse::config {

enum class Type : uint8_t {
  kString,
  kBool,
  kInt64,
  kUint64,
  kUint32,
  kDuration,  // Go's form; in a file also an integer, see Schema::etcd_file_rules
  kBytes,     // see parse_bytes
  kList,      // of strings: comma separated; in a file also a sequence
  kEnum,      // a string, one of `choices`
};

// string (kString, kEnum), bool, int64, uint64 (kUint64, kUint32, kBytes), nanoseconds, list.
using Value = std::variant<std::string, bool, int64_t, uint64_t, std::chrono::nanoseconds,
                           std::vector<std::string>>;

struct Option {
  std::string name;  // as the flag, without dashes
  Type type = Type::kString;
  // As an operator would write it; "" is the type's zero. Must be valid (CHECK at load).
  std::string default_text;
  // Groups are printed in the order of their first option.
  std::string group;
  // Without a full stop at the end, lower case; wrapped by the printer, which adds the default.
  std::string help;
  std::vector<std::string> choices;  // kEnum; in any case of their letters
  // kEnum: other words for a choice, {"warning", "warn"}. Not in the help.
  std::vector<std::pair<std::string, std::string>> synonyms = {};
  // The variable; "" is derived: env_prefix + NAME with '-' as '_'. kNoEnvironment: none.
  std::string environment;
  // Dotted path in the file, "client-transport-security.cert-file"; "" is the name. kNoKey: none.
  std::string key;
  // Called for every value that is given (not for the default). Its message goes into the error.
  std::function<Status(const Value&)> validate;
  // Not empty: accepted with the warning "--name is deprecated: <text>".
  std::string deprecated;
  // Not empty: a value other than the default is an error, "--name <text>", from any source.
  std::string rejected;
  // kString under Syntax::kGoFlag: written without "=", the flag is the text "true" and takes no
  // next word, as a boolean. For flags that once were something and now are nothing.
  bool value_optional = false;
  // Taken, but not in the help.
  bool hidden = false;
  // Of the command line even where a configuration file excludes flags, as --check-config.
  bool beside_file = false;
  // kString: Settings::effective() shows "***" in its place.
  bool secret = false;
  // kString, kList: holds addresses. A password in one is refused before the text is split.
  bool addresses = false;
  // kDuration: also accepts days and weeks, which Go does not.
  bool days = false;
  // An item of Schema::items may give it, too.
  bool in_items = false;
  // kList in a file: a single value is one element even if it has commas, and a mapping is a list
  // of "key: value".
  bool verbatim = false;
};
inline constexpr std::string_view kNoEnvironment = "-";
inline constexpr std::string_view kNoKey = "-";

// How flags are written and how their errors read.
enum class Syntax : uint8_t {
  // Go's flag package: -name x, --name x, -name=x, --name=x; booleans only with "="; stops at the
  // first other word or "--"; a later occurrence replaces an earlier one. Errors: exit 2.
  kGoFlag,
  // cobra (pflag): --name x, --name=x; words may stand between flags; "--" ends them; repeated
  // lists
  // are appended. Errors: exit 1.
  kCobra,
};

enum class Source : uint8_t { kDefault, kFile, kEnvironment, kFlag };

// A key of the file that holds a list of mappings, "routes: [{…}, {…}]": each is read as the file
// is, and messages call its keys "routes[1].name". Unknown ones are an error.
struct Items {
  std::string key;   // "": there is none
  std::string help;  // what an item is, half a sentence
  // Those that only items have. Beside them an item may give the options that are marked in_items;
  // where it does not, it has the program's value, from whichever source that came.
  std::vector<Option> options;
  // At most one: a list within each item, available as the item's Settings::items().
  std::vector<Items> nested;
};

struct Example {
  std::string purpose;  // a short sentence
  std::string command;  // may have several lines
};

class Settings;

struct Schema {
  std::string
      program;  // for the usage line: "gatehouse-proxy" or "gatehouse-proxy grpc-proxy start"
  std::string description;  // one or two sentences at the top of the help
  // The help begins with these, and repeats the main flags in their groups.
  std::vector<Example> examples;
  std::vector<std::string> main_flags;
  Syntax syntax = Syntax::kGoFlag;
  std::vector<Option> options;
  Items items;

  // "" leaves the environment out.
  std::string env_prefix;
  // A flag and its variable both given: the flag wins, or it is etcd's "conflicting environment
  // variable" error (exit 1), even if the variable is empty.
  enum class EnvConflict : uint8_t { kFlagWins, kError } env_conflict = EnvConflict::kFlagWins;

  // The option (kString) that names the file, by flag or environment; "" leaves files out.
  std::string config_file_option;
  // kLowest: flags beat environment beats file. kExclusive (etcd): with a file, all other flags and
  // variables are ignored, with a warning; the values of the variables are not even read.
  enum class FileMode : uint8_t { kLowest, kExclusive } file_mode = FileMode::kLowest;
  // Normally, whatever would be ignored is a mistake: an unknown key, a key without a value, an
  // option in a second document, a duration without a unit that is less than a millisecond, or a
  // misspelled variable. '_' in a key means '-'.
  // By etcd's rules, a key with '_' is unknown and a key without a value has its default. Only a
  // value that no release would read is a mistake, as is a variable with wrong separators.
  bool etcd_file_rules = false;
  // The options whose silent loss would expose or lose data. It is a mistake if one is ignored,
  // even by etcd's rules, or has a doubtful value such as "${NAME}". So is an empty text or
  // variable, which is what a template leaves of a missing value.
  std::vector<std::string> safeguards;
  // If not null, excuses an empty safeguard that would make no difference to these settings.
  bool (*may_be_empty)(std::string_view safeguard, Source source,
                       const Settings& settings) = nullptr;
  // Keys that etcd's releases know and that have no effect here, each with the safeguard that has
  // replaced it, or "". They get a warning, unless that safeguard would be missing.
  std::vector<std::pair<std::string, std::string>> ignored_keys;
  // For copies of files that were saved before tags such as !ENV were refused.
  bool drops_yaml_tags = false;
  // Keys of the file that another schema reads: neither looked at nor unknown.
  std::vector<std::string> keys_of_others = {};
};

// A larger file is refused: no sane configuration has this size, and YAML costs many times its
// text.
inline constexpr size_t kMaxConfigFileBytes = 1024 * 1024;

// What load() is fed with: argv without the program's name, and "NAME=value" strings.
struct Input {
  std::vector<std::string_view> arguments;
  std::vector<std::string_view> environment;
};

// The process should print and end.
struct Exit {
  int code = 0;  // 0 for help
  bool to_stderr = true;
  std::string text;  // ends in a newline
  // What was odd beside the mistake, and may be its reason: to be printed before it.
  std::vector<std::string> warnings = {};
};

// Standard output or error, the warnings first and on standard error.
void print(const Exit& exit);

// The outcome: every option has a value. Asking for a name that the schema does not have, or by the
// wrong type, is a bug of ours (CHECK).
class Settings {
 public:
  const std::string& string(std::string_view name) const;  // kString, kEnum
  bool boolean(std::string_view name) const;
  int64_t int64(std::string_view name) const;
  uint64_t uint64(std::string_view name) const;  // kUint64, kBytes
  uint32_t uint32(std::string_view name) const;
  std::chrono::nanoseconds duration(std::string_view name) const;
  const std::vector<std::string>& list(std::string_view name) const;

  // Of an item's option that it does not give itself: kDefault.
  Source source(std::string_view name) const;
  // "<file>:<line>" of a value from the file; "" for others.
  const std::string& line_of(std::string_view name) const;
  // The same of the first value that the file gives; "" where it gives none.
  std::string first_line() const;
  // Given by flag, environment or file, even if equal to the default.
  bool is_set(std::string_view name) const { return source(name) != Source::kDefault; }

  // Those of Schema::items, in their order.
  const std::vector<Settings>& items() const { return items_; }

  // Name and printable value of every option, in the order of the table; only_set leaves the
  // defaults out. For the start-up log line.
  std::vector<std::pair<std::string, std::string>> effective(bool only_set = false) const;

  // For the log: deprecated options, unknown variables and keys, ignored flags.
  const std::vector<std::string>& warnings() const { return warnings_; }

 private:
  friend class Loader;
  struct Entry {
    std::string name;
    Type type;
    Value value;
    Source source = Source::kDefault;
    bool secret = false;
    std::string line;  // "<file>:<line>"
  };
  const Entry& find(std::string_view name) const;

  std::vector<Entry> entries_;  // as Schema::options
  std::vector<Settings> items_;
  std::vector<std::string> warnings_;
};

using Loaded = std::variant<Settings, Exit>;

// Reads the file that the options name, nothing else. -h, -help, --help: Exit{0} with the help on
// standard output.
Loaded load(const Schema& schema, const Input& input);

// Something that does not hold: the option whose value it is ("" where it is no single one's,
// "routes[1].name" for that of an item), and a line for a human that names the place.
struct Mistake {
  std::string option;
  std::string text;
};

// A schema whose program ends in a command, "gatehouse-proxy grpc-proxy start", and the words
// behind "grpc-proxy": checks that they have the command. As with cobra, flags may precede it.
// Exit: the help, or another word in its place.
std::optional<Exit> check_command(const Schema& schema, std::span<const std::string_view> words);

// Whether the boolean flag is given, whatever else is wrong with the command line.
bool has_flag(const Schema& schema, const Input& input, std::string_view name);

// What --check-config begins with: load() that a mistake does not end. An option whose value is
// wrong has its default. An unknown key is a mistake even without a value. Exit: the help.
struct Checked {
  Settings settings;
  std::vector<Mistake> mistakes;
};
std::variant<Checked, Exit> check(const Schema& schema, const Input& input);

// The settings of a text alone, YAML or JSON with the options' keys, as a value of an option may
// hold. `name` is what messages call the text. InvalidArgument for what does not read and for keys
// that the schema does not have. With kSkip, a field whose value is invalid has its default, and
// further documents are not read.
enum class InvalidFields : uint8_t { kRefuse, kSkip };
Result<Settings> load_text(const Schema& schema, const std::string& name, const std::string& text,
                           InvalidFields invalid = InvalidFields::kRefuse);

// How a file has the key of Schema::items. Even an empty list is a kList.
enum class ListKey : uint8_t { kAbsent, kWithoutValue, kList };

// Items that stand each for itself: one with a mistake is left out, and the others hold.
struct Listed {
  std::vector<Settings> items;
  std::vector<std::string> mistakes;      // in the order of the file, each with its place
  std::vector<std::string> unknown_keys;  // beside the items: "<file>:<line>: <key>"
  ListKey key = ListKey::kAbsent;
};
// Schema::items of a file's text. InvalidArgument if the text is blank or cannot be read at all.
Result<Listed> load_items(const Schema& schema, const std::string& path, const std::string& text);

// A mistake found after load(), told as load() tells its own: "<message>", and a hint to --help.
Exit usage_error(const Schema& schema, std::string_view message);

// The whole help, grouped and wrapped to `width` columns.
std::string help_text(const Schema& schema, size_t width = 100);

// What a manual page has beside the options.
struct Manual {
  std::string name;                      // "gatehouse-member"
  std::string summary;                   // "a member of the cluster": half a sentence
  std::vector<std::string> description;  // paragraphs
  std::vector<std::pair<std::string, std::string>> sections;  // title and roff, behind the options
};

// The page for section 8, in man(7)'s macros.
std::string manual_text(const Schema& schema, const Manual& manual);

// The value as an operator would write it.
std::string value_text(Type type, const Value& value);

}  // namespace gatehouse::config
