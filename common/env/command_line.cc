#include "common/env/command_line.h"

#include <sys/prctl.h>

#include <cstdint>
#include <cstring>
#include <string_view>

namespace gatehouse::env {
namespace {

enum class Secret : uint8_t { kNone, kAll, kBehindColon };

Secret secret_of(std::string_view flag) {
  if (flag.ends_with("password")) return Secret::kAll;
  // --auth-token selects a kind of token, and names files.
  if (flag.ends_with("-token") && !flag.ends_with("-auth-token")) return Secret::kAll;
  return flag.ends_with("user") ? Secret::kBehindColon : Secret::kNone;
}

void hide(char* value, Secret secret) {
  if (secret == Secret::kBehindColon) {
    value = std::strchr(value, ':');
    if (value == nullptr) return;
    ++value;
  }
  std::memset(value, 'x', std::strlen(value));
}

}  // namespace

CommandLine::CommandLine(int argc, char** argv) : words_(argv, argv + argc) {
  pointers_.reserve(words_.size() + 1);
  for (const std::string& word : words_) pointers_.push_back(word.c_str());
  pointers_.push_back(nullptr);

  Secret next = Secret::kNone;  // what the word before says of this one
  for (int i = 1; i < argc; ++i) {
    const std::string_view word = words_[static_cast<size_t>(i)];
    if (next != Secret::kNone) {
      hide(argv[i], next);
      next = Secret::kNone;
      continue;
    }
    if (!word.starts_with('-')) {
      if (word == "add" && words_[static_cast<size_t>(i) - 1] == "user")
        next = Secret::kBehindColon;
      continue;
    }
    const size_t equals = word.find('=');
    const Secret secret = secret_of(word.substr(0, equals));
    if (equals == std::string_view::npos) {
      next = secret;
    } else if (secret != Secret::kNone) {
      hide(argv[i] + equals + 1, secret);
    }
  }
}

void forbid_core_files() { ::prctl(PR_SET_DUMPABLE, 0, 0, 0, 0); }

}  // namespace gatehouse::env
