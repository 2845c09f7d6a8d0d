#include "ctl/cli/dispatch.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <numeric>

#include "common/base/redact.h"
#include "common/base/spelling.h"
#include "common/base/terminal_text.h"
#include "common/net/address.h"
#include "ctl/cli/help.h"
#include "ctl/cli/invocation.h"
#include "ctl/cli/words.h"

namespace gatehouse::ctl {
namespace {

constexpr size_t kNearDistance = 2;  // letters to change in a word that is suggested

const Command* child(const Command& parent, std::string_view word) {
  const Command* by_prefix = nullptr;
  size_t fitting = 0;
  for (const Command& command : parent.commands) {
    if (command.name == word) return &command;
    if (command.full_name_only || !command.name.starts_with(word)) continue;
    by_prefix = &command;
    ++fitting;
  }
  return fitting == 1 ? by_prefix : nullptr;
}

// Does the flag take the next argument for its value? Unknown ones are taken to.
bool takes_next(const CommandPath& path, std::string_view argument) {
  if (argument.find('=') != std::string_view::npos) return false;
  const FlagValues flags(flags_of(path));
  const Flag* flag = nullptr;
  if (argument.starts_with("--")) {
    if (argument == "--help") return false;
    flag = flags.find(argument.substr(2));
  } else {
    if (argument.size() != 2 || argument == "-h") return false;
    flag = flags.find(argument[1]);
  }
  return flag == nullptr || flag->kind != FlagKind::kBool;
}

// Where the first word that is neither a flag nor a flag's value stands.
std::optional<size_t> first_word(const CommandPath& path, std::span<const std::string> arguments) {
  for (size_t i = 0; i < arguments.size(); ++i) {
    const std::string& argument = arguments[i];
    if (argument == "--") return std::nullopt;
    if (argument.size() > 1 && argument[0] == '-') {
      if (takes_next(path, argument)) ++i;
    } else if (!argument.empty()) {
      return i;
    }
  }
  return std::nullopt;
}

int report(const Exit& exit, const CommandPath& path, const std::string& program) {
  std::fflush(stdout);
  const std::string message = escape_for_terminal(redact_urls_in(exit.message));
  if (!message.empty()) std::fprintf(stderr, "Error: %s\n", message.c_str());
  if (exit.usage) std::fprintf(stderr, "%s\n", usage_text(path, program).c_str());
  return exit.code;
}

Exit usage_error(std::string message) { return {kExitError, std::move(message), true}; }

// The error of parse_words() for found.arguments[at]. For a misspelled flag, the right name helps
// more than the list of all flags.
Exit flag_error(const Status& status, const Found& found, size_t at, const std::string& called) {
  const std::string& what = status.message();
  if (!what.starts_with("unknown ") && !what.starts_with("bad flag")) return usage_error(what);
  const std::string message = fmt::format("{}: argument {}", what, found.positions[at]);
  std::vector<std::string> names;
  for (const Flag* flag : flags_of(found.path)) names.emplace_back(flag->name);
  const std::string nearest = nearest_flag(found.arguments[at], names);
  if (nearest.empty()) return usage_error(message);
  return {kExitError,
          message + "\nDid you mean --" + nearest + "?\nRun '" + called + " --help' for usage."};
}

Exit check_words(const Command& command, const std::vector<std::string>& words,
                 const std::string& called) {
  if (command.word_count >= 0 && words.size() != static_cast<size_t>(command.word_count)) {
    return usage_error("accepts " + std::to_string(command.word_count) + " arg(s), received " +
                       std::to_string(words.size()));
  }
  if (command.max_words >= 0) {
    CTL_RETURN_IF_FAILED(refuse_extra_words(words, static_cast<size_t>(command.max_words),
                                            "run '" + called + " --help' for usage"));
  }
  if (command.choices.empty()) return {};
  for (const std::string& word : words) {
    if (std::find(command.choices.begin(), command.choices.end(), word) == command.choices.end()) {
      return usage_error("invalid argument " + go_quote(word) + " for " + go_quote(called));
    }
  }
  return {};
}

Exit check_required(const FlagValues& values) {
  std::string missing;
  for (const Flag* flag : values.all()) {
    if (!flag->required || values.given(flag->name)) continue;
    missing += (missing.empty() ? "" : ", ") + go_quote(flag->name);
  }
  if (missing.empty()) return {};
  return usage_error("required flag(s) " + missing + " not set");
}

// --prefix is either the prefix, or a switch for the last word. A watch has a command after "--".
Exit check_prefix(const Invocation& in) {
  if (!in.flags.given("prefix")) return {};
  if (in.flags.find("prefix")->kind != FlagKind::kBool)
    return refuse_pattern(in.flags.text("prefix"));
  const size_t keys =
      in.path.back()->name == "watch" ? in.dash.value_or(in.words.size()) : in.words.size();
  return in.flags.boolean("prefix") && keys > 0 ? refuse_pattern(in.words[keys - 1]) : Exit();
}

bool uses_only_http(const Invocation& in) {
  const auto is_http = [](const std::string& url) {
    const Result<net::Address> address = net::parse_address(url);
    return address.ok() && address->security == net::Address::Security::kClear;
  };
  if (in.flags.find("proxy") != nullptr && in.flags.given("proxy")) {
    return is_http(in.flags.text("proxy"));
  }
  return in.flags.find("endpoints") != nullptr &&
         std::ranges::all_of(in.flags.texts("endpoints"), is_http);
}

// Anonymous clients get either error, depending on the proxy's certificate. Both stay etcd's. A
// certificate of the tool's own may name a user over TLS, who then simply lacks the permission.
void warn_of_missing_user(const Invocation& in, const Exit& exit) {
  const auto is_empty = [&in](std::string_view flag) {
    return in.flags.find(flag) != nullptr && in.flags.printed(flag).empty();
  };
  const bool denied = exit.message.ends_with("etcdserver: permission denied");
  const bool nameless = exit.message.ends_with("etcdserver: user name is empty");
  if (!(denied || nameless) || !is_empty("user") || !is_empty("auth-jwt-token")) return;
  if (!is_empty("cert") && uses_only_http(in)) {
    warn_user("no --user was given, and the certificate is not used over http://; add --user");
  } else if (nameless || is_empty("cert")) {
    warn_user("no --user was given, and the cluster has authentication enabled");
  }
}

}  // namespace

std::vector<const Flag*> flags_of(const CommandPath& path) {
  std::vector<const Flag*> flags;
  for (const Flag& flag : path.back()->flags) flags.push_back(&flag);
  for (auto command = path.rbegin(); command != path.rend(); ++command) {
    for (const Flag& flag : (*command)->shared_flags) flags.push_back(&flag);
  }
  return flags;
}

Found find_command(const Command& root, std::span<const std::string> arguments) {
  Found found{{&root}, {arguments.begin(), arguments.end()}, std::vector<size_t>(arguments.size())};
  std::iota(found.positions.begin(), found.positions.end(), 1);
  while (true) {
    const std::optional<size_t> at = first_word(found.path, found.arguments);
    if (!at) return found;
    const Command* next = child(*found.path.back(), found.arguments[*at]);
    if (next == nullptr) return found;
    found.path.push_back(next);
    found.arguments.erase(found.arguments.begin() + static_cast<ptrdiff_t>(*at));
    found.positions.erase(found.positions.begin() + static_cast<ptrdiff_t>(*at));
  }
}

std::string unknown_command(const Command& parent, const std::string& called,
                            const std::string& word, size_t position) {
  std::string text = fmt::format("unknown command for {}: argument {}", go_quote(called), position);
  std::string near;
  for (const Command& command : parent.commands) {
    // These are close to most short words, and would change etcdctl's suggestions.
    const size_t typos =
        command.name == "du" || command.name == "top" || command.name == "cert" ? 1 : kNearDistance;
    if (command.name.starts_with(word) || edit_distance(word, command.name) <= typos) {
      near += "\t" + std::string(command.name) + "\n";
    }
  }
  if (!near.empty()) text += "\n\nDid you mean this?\n" + near;
  return text;
}

int run_program(const Command& root, const std::string& program,
                std::span<const std::string> arguments) {
  Found found = find_command(root, arguments);
  const Command& command = *found.path.back();
  FlagValues values(flags_of(found.path));
  ParsedWords parsed;
  if (!command.commands.empty() && found.path.size() == 1) {
    // The program itself: a word is a command that there is not, whatever flags follow.
    const std::optional<size_t> word = first_word(found.path, found.arguments);
    // An unknown flag before the word may have taken the real command as its value.
    if (word && parse_words(std::span(found.arguments).first(*word), values, parsed).ok()) {
      const std::string text =
          unknown_command(root, program, found.arguments[*word], found.positions[*word]);
      std::fprintf(stderr, "Error: %s\nRun '%s --help' for usage.\n", text.c_str(),
                   program.c_str());
      return kExitError;
    }
  }
  if (const Status status = parse_words(found.arguments, values, parsed); !status.ok()) {
    const size_t at = found.arguments.size() - parsed.words.size();
    return report(flag_error(status, found, at, called_as(found.path, program)), found.path,
                  program);
  }
  if (!parsed.help && command.run == nullptr && !parsed.words.empty()) {
    // With help and exit code 0, a script would take `snapshot svae` for a success.
    const std::string& word = parsed.words[0];
    const auto at = std::ranges::find(found.arguments, word) - found.arguments.begin();
    const std::string text = unknown_command(command, called_as(found.path, program), word,
                                             found.positions[static_cast<size_t>(at)]);
    return report(usage_error(text), found.path, program);
  }
  if (parsed.help || command.run == nullptr) {
    std::fputs(help_text(found.path, program).c_str(), stdout);
    return kExitOk;
  }
  Exit exit = check_words(command, parsed.words, called_as(found.path, program));
  if (exit.ok()) exit = check_required(values);
  if (!exit.ok()) return report(exit, found.path, program);
  Invocation invocation(program, found.path, std::move(values), std::move(parsed));
  exit = invocation.read_environment();
  if (exit.ok()) exit = check_prefix(invocation);
  if (!exit.ok()) return report(exit, found.path, program);
  exit = command.run(invocation);
  warn_of_missing_user(invocation, exit);
  return report(exit, found.path, program);
}

}  // namespace gatehouse::ctl
