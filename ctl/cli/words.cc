#include "ctl/cli/words.h"

#include <fmt/format.h>

#include "ctl/cli/go_text.h"

namespace gatehouse::ctl {
namespace {

constexpr std::string_view kSpace = " \t\n\v\f\r";

// Where the double-quoted word that begins before `from` ends (behind the quote); npos: nowhere.
size_t closing_quote(std::string_view line, size_t from) {
  for (size_t i = from; i < line.size(); ++i) {
    if (line[i] == '\\') {
      ++i;
    } else if (line[i] == '"') {
      return i + 1;
    }
  }
  return std::string_view::npos;
}

}  // namespace

Result<std::vector<std::string>> split_words(std::string_view line) {
  std::vector<std::string> words;
  for (size_t at = 0; at < line.size();) {
    const char c = line[at];
    if (kSpace.find(c) != std::string_view::npos) {
      ++at;
    } else if (c == '"') {
      const size_t end = closing_quote(line, at + 1);
      if (end == std::string_view::npos) {
        ++at;
        continue;
      }
      size_t used = 0;
      std::optional<std::string> word = go_unquote(line.substr(at + 1, end - at - 1), used);
      if (!word) return invalid_argument("invalid syntax");
      words.push_back(std::move(*word));
      at = end;
    } else if (c == '\'') {
      const size_t end = line.find('\'', at + 1);
      if (end == std::string_view::npos) {
        ++at;
        continue;
      }
      words.emplace_back(line.substr(at + 1, end - at - 1));
      at = end + 1;
    } else {
      const size_t end = std::min(line.find_first_of(kSpace, at), line.size());
      words.emplace_back(line.substr(at, end - at));
      at = end;
    }
  }
  return words;
}

Exit refuse_extra_words(std::span<const std::string> words, size_t limit, std::string_view advice) {
  if (words.size() <= limit) return {};
  return bad_arguments(fmt::format("unexpected argument {} of the command, not counting flags{}{}",
                                   limit + 1, advice.empty() ? "" : "; ", advice));
}

Exit refuse_pattern(const std::string& prefix) {
  if (!prefix.ends_with('*')) return {};
  return bad_arguments("the prefix " + go_quote(prefix) +
                       " is not a pattern; omit the *. If the keys contain it, give a range end "
                       "or another prefix");
}

}  // namespace gatehouse::ctl
