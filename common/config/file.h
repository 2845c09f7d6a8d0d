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

// A key that no option has: "<file>:<line>: <key>".
struct UnknownKey {
  std::string place;
  bool is_flag = false;  // there is a flag of this name, which files do not have
  std::string nearest;   // the key that was probably meant, or ""
};

struct FileContent {
  std::vector<std::optional<FileValue>> values;  // as Schema::options
  std::vector<UnknownKey> unknown;
  std::vector<FileContent> items;  // as the schema of items has it
  // Values that cannot be taken, and what else is wrong: all of it, in the order of the file.
  std::vector<Mistake> mistakes;
  std::vector<std::string> warnings;
  // Mistakes that do not prevent a start.
  struct Tolerated {
    std::string text;  // "<file>:<line>: <key>: <why>"
    std::string outcome = "ignored";
  };
  std::vector<Tolerated> tolerated;
};

// What an item of `schema.items` is read by: its own options, then those of the program that it may
// give, too.
Schema item_schema(const Schema& schema);

// What messages call an item's keys: "routes[1]." and the key.
std::string item_prefix(const Schema& schema, size_t item);

// Fails for what cannot be read at all. Errors and mistakes name file, line and key where there are
// such.
Result<FileContent> read_config_file(const Schema& schema, const std::string& path);

// Options come from the first YAML document only, as in etcd. Lists of items can span documents.
enum class Documents : uint8_t { kFirst, kAll };

// The same for a text; `name` is what errors call it.
Result<FileContent> parse_config_text(const Schema& schema, const std::string& name,
                                      const std::string& text,
                                      Documents documents = Documents::kFirst);

}  // namespace gatehouse::config
