// The configuration file: from YAML to options. Private to the room, as is yaml-cpp.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"
#include "common/config/config.h"

namespace gatehouse::config {

struct FileValue {
  Value value;
  int line = 0;  // from 1
};

// A key that sets no option, because it is unknown or stands in a further document.
struct UnknownKey {
  enum class Value : uint8_t { kNone, kFalse, kOther };  // kNone includes "", [] and {}
  std::string key;                                       // with its sections, in lower case
  std::string place;     // "<file>:<line>: <key>"
  Value value = Value::kNone;
  bool is_flag = false;  // there is a flag of this name, which files do not have
  std::string nearest;   // the key that was probably meant, or ""
};

struct KeyWithoutValue {
  std::string option;  // "" for the key of the items
  std::string place;   // "<file>:<line>: <key>"
};

struct FileContent {
  std::vector<std::optional<FileValue>> values;  // as Schema::options
  std::vector<UnknownKey> unknown;
  std::vector<FileContent> items;  // as the schema of items has it
  // Values that cannot be taken, and what else is wrong: all of it, in the order of the file.
  std::vector<Mistake> mistakes;
  std::vector<std::string> warnings;
  std::vector<KeyWithoutValue> without_value;  // those of items included
  // With Documents::kFirst: the line on which a second document begins, or 0, and the keys of the
  // further documents that are not Schema::keys_of_others.
  int second_document_line = 0;
  std::vector<UnknownKey> misplaced;
  ListKey list_key = ListKey::kAbsent;
  bool blank = false;        // the text is only white space
  bool has_content = false;  // besides white space, comments and "null"
};

bool is_safeguard(const Schema& schema, std::string_view option);

// What an item of `schema.items` is read by: its own options, then those of the program that it may
// give, too.
Schema item_schema(const Schema& schema);

// What messages call an item's keys: "routes[1]." and the key.
std::string item_prefix(const Schema& schema, size_t item);

// Fails for a file that has no content or cannot be read at all. Errors and mistakes name file, line and
// key where there are such.
Result<FileContent> read_config_file(const Schema& schema, const std::string& path);

// Options come from the first YAML document only, as in etcd. Lists of items can span documents.
// kFirst reports what the further documents hold, and kOnlyFirst does not parse them. It is for stored
// texts, and so also accepts a quote that is not closed.
enum class Documents : uint8_t { kFirst, kOnlyFirst, kAll };

// The same for a text; `name` is what errors call it.
Result<FileContent> parse_config_text(const Schema& schema, const std::string& name,
                                      const std::string& text,
                                      Documents documents = Documents::kFirst);

}  // namespace gatehouse::config
