#include "common/base/spelling.h"

#include <algorithm>
#include <vector>

#include "common/base/ascii.h"

namespace gatehouse {
namespace {

std::string without_case_and_separators(std::string_view name) {
  std::string letters = ascii::lower(name);
  std::erase_if(letters, [](char c) { return c == '-' || c == '_'; });
  return letters;
}

// Two swapped letters count as one.
size_t typos_between(const std::string& a, const std::string& b) {
  const size_t distance = edit_distance(a, b);
  return distance == 2 && std::ranges::is_permutation(a, b) ? 1 : distance;
}

// Two edits turn most short words into some name.
size_t tolerated_typos(const std::string& letters) { return letters.size() < 6 ? 1 : 2; }

}  // namespace

size_t edit_distance(std::string_view a, std::string_view b) {
  std::vector<size_t> row(b.size() + 1);
  for (size_t j = 0; j <= b.size(); ++j) row[j] = j;
  for (size_t i = 1; i <= a.size(); ++i) {
    size_t diagonal = row[0];
    row[0] = i;
    for (size_t j = 1; j <= b.size(); ++j) {
      const size_t above = row[j];
      row[j] = std::min({above + 1, row[j - 1] + 1, diagonal + (a[i - 1] == b[j - 1] ? 0 : 1)});
      diagonal = above;
    }
  }
  return row[b.size()];
}

bool equals_ignoring_separators(std::string_view a, std::string_view b) {
  return without_case_and_separators(a) == without_case_and_separators(b);
}

std::string nearest_name(std::string_view word, std::span<const std::string> names) {
  constexpr size_t kMinPartLetters = 4;
  constexpr size_t kMaxWordBytes = 128;  // bounds the time that a file of long keys can take
  if (word.size() > kMaxWordBytes) return "";
  const std::string letters = without_case_and_separators(word);
  std::string closest;
  std::string containing;
  size_t least = tolerated_typos(letters) + 1;
  for (const std::string& name : names) {
    const std::string other = without_case_and_separators(name);
    const size_t distance = typos_between(letters, other);
    if (distance < least) {
      least = distance;
      closest = name;
    }
    const bool contains = other.starts_with(letters) || other.ends_with(letters);
    if (contains && (containing.empty() || name.size() < containing.size())) containing = name;
  }
  return closest.empty() && letters.size() >= kMinPartLetters ? containing : closest;
}

std::string nearest_flag(std::string_view argument, std::span<const std::string> names) {
  argument.remove_prefix(std::min(argument.find_first_not_of('-'), argument.size()));
  const std::string_view word = argument.substr(0, argument.find_first_of("=: \t"));
  if (word.size() < 2) return "";
  std::string nearest = nearest_name(word, names);
  if (!nearest.empty()) return nearest;
  for (const std::string& name : names) {
    if (word.starts_with(name) && name.size() > nearest.size()) nearest = name;
  }
  return nearest;
}

}  // namespace gatehouse
