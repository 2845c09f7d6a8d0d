// Command lines, environments and files as tests write them, for the options of any program.
#pragma once

#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdio>
#include <fstream>
#include <sstream>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "common/config/config.h"

namespace gatehouse::config::testing {

using Words = std::vector<std::string>;

// Options: a program's; parse: its parse_options().
template <typename Options,
          std::variant<Options, Exit> (*parse_options)(int, const char* const*, const char* const*)>
struct CommandLine {
  static std::variant<Options, Exit> parse(const Words& words, const Words& environment = {}) {
    std::vector<const char*> argv = {"/usr/bin/gatehouse"}, variables;
    for (const std::string& word : words) argv.push_back(word.c_str());
    for (const std::string& variable : environment) variables.push_back(variable.c_str());
    variables.push_back(nullptr);
    return parse_options(static_cast<int>(argv.size()), argv.data(), variables.data());
  }

  static Options options(const Words& words, const Words& environment = {}) {
    auto parsed = parse(words, environment);
    const auto* exit = std::get_if<Exit>(&parsed);
    EXPECT_EQ(exit, nullptr) << exit->text;
    return exit == nullptr ? std::get<Options>(std::move(parsed)) : Options();
  }

  static Exit ending(const Words& words, const Words& environment = {}) {
    auto parsed = parse(words, environment);
    const auto* exit = std::get_if<Exit>(&parsed);
    EXPECT_NE(exit, nullptr) << ::testing::PrintToString(words);
    return exit == nullptr ? Exit{-1, false, ""} : *exit;
  }
};

// The first line of what is printed.
inline std::string first_line(const Exit& exit) {
  return exit.text.substr(0, exit.text.find('\n'));
}

// The options that a page does not name below a heading.
inline Words missing_in(const std::string& page, const std::string& heading, const Schema& schema) {
  std::stringstream content;
  content << std::ifstream(page).rdbuf();
  const std::string text = content.str();
  const size_t begin = text.find("\n## " + heading + "\n");
  if (begin == std::string::npos) return {"the heading"};
  const std::string part = text.substr(begin, text.find("\n## ", begin + 1) - begin);
  Words missing;
  for (const Option& option : schema.options) {
    const std::string row = "| `--" + option.name + (option.type == Type::kBool ? "`" : " ");
    if (!option.hidden && part.find(row) == std::string::npos) {
      missing.push_back(option.name);
    }
  }
  return missing;
}

// A configuration file for the time of a test.
class ConfigFile {
 public:
  explicit ConfigFile(const std::string& text) : path_(::testing::TempDir() + "gatehouse-XXXXXX") {
    close(mkstemp(path_.data()));
    std::ofstream(path_) << text;
  }
  ~ConfigFile() { std::remove(path_.c_str()); }
  ConfigFile(const ConfigFile&) = delete;
  ConfigFile& operator=(const ConfigFile&) = delete;
  std::string flag() const { return "--config-file=" + path_; }
  const std::string& path() const { return path_; }

 private:
  std::string path_;
};

}  // namespace gatehouse::config::testing
