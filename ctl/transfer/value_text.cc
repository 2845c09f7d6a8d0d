#include "ctl/transfer/value_text.h"

#include <algorithm>
#include <cctype>
#include <span>

#include "common/base/hex.h"
#include "common/base/text_list.h"
#include "common/base/utf8.h"
#include "common/codec/base64.h"
#include "ctl/cli/go_text.h"

namespace gatehouse::ctl {
namespace {

constexpr size_t kExcerptBytes = 80;
constexpr size_t kContextBytes = 24;
constexpr size_t kShownDiffLines = 20;
constexpr size_t kDiffLookahead = 64;  // lines; bounds the time that a diff takes

using TextLines = std::span<const std::string_view>;

size_t character_start(std::string_view value, size_t at) {
  for (int i = 0; i < 3 && at > 0 && at < value.size() && (value[at] & 0xc0) == 0x80; ++i) --at;
  return std::min(at, value.size());
}

size_t excerpt_end(std::string_view value, size_t from) {
  return character_start(value, character_start(value, from) + kExcerptBytes);
}

// Where excerpts have to start to show the first difference.
size_t excerpt_start(std::string_view a, std::string_view b) {
  if (std::max(a.size(), b.size()) <= kExcerptBytes) return 0;
  return std::max(common_prefix_size(a, b), kContextBytes) - kContextBytes;
}

// The words that follow excerpts which end before the last difference.
const char* note_of_hidden_differences(std::string_view a, std::string_view b, size_t from) {
  const size_t prefix = common_prefix_size(a, b);
  size_t suffix = 0;
  while (prefix + suffix < std::min(a.size(), b.size()) &&
         a[a.size() - 1 - suffix] == b[b.size() - 1 - suffix]) {
    ++suffix;
  }
  const auto is_cut = [&](std::string_view value) {
    return value.size() - suffix > excerpt_end(value, from);
  };
  return is_cut(a) || is_cut(b) ? " (more differences)" : "";
}

// The fewest lines to drop from each side so that both continue with the same line.
std::pair<size_t, size_t> lines_until_match(TextLines a, TextLines b) {
  for (size_t sum = 1; sum <= kDiffLookahead; ++sum) {
    for (size_t i = 0; i <= sum && i < a.size(); ++i) {
      if (sum - i < b.size() && a[i] == b[sum - i]) return {i, sum - i};
    }
  }
  return {a.size(), b.size()};
}

std::vector<std::string> diff_lines(TextLines before, TextLines after) {
  while (!before.empty() && !after.empty() && before.back() == after.back()) {
    before = before.first(before.size() - 1);
    after = after.first(after.size() - 1);
  }
  std::vector<std::string> shown;
  for (size_t i = 0, j = 0; i < before.size() || j < after.size();) {
    const bool both = i < before.size() && j < after.size();
    if (both && before[i] == after[j]) {
      ++i;
      ++j;
      continue;
    }
    if (shown.size() >= kShownDiffLines) {
      shown.emplace_back("... more differences");
      break;
    }
    const auto [removed, added] = lines_until_match(before.subspan(i), after.subspan(j));
    const size_t paired = std::min(removed, added);
    const auto show = [&](const std::string& sign, TextLines lines, size_t first, size_t count) {
      const size_t listed = std::min(count, kShownDiffLines / 2);
      for (size_t at = first; at < first + listed; ++at) {
        const size_t nth = at - first;
        const size_t from = nth < paired ? excerpt_start(before[i + nth], after[j + nth]) : 0;
        shown.push_back(sign + std::to_string(at + 1) + ": " +
                        value_excerpt(lines[at], false, from));
        if (nth < paired)
          shown.back() += note_of_hidden_differences(before[i + nth], after[j + nth], from);
      }
      if (listed < count) shown.push_back(sign + "... " + count_of(count - listed, "more line"));
    };
    show("- ", before, i, removed);
    show("+ ", after, j, added);
    i += removed;
    j += added;
  }
  return shown;
}

}  // namespace

bool is_readable_text(std::string_view bytes) {
  unsigned char previous = 0;
  for (const char c : bytes) {
    const auto byte = static_cast<unsigned char>(c);
    if ((byte < 0x20 && c != '\t' && c != '\n' && c != '\r') || byte == 0x7f) return false;
    if (previous == 0xc2 && byte < 0xa0) return false;  // terminals also obey U+0080 to U+009F
    previous = byte;
  }
  return is_utf8(bytes);
}

void write_bytes_field(codec::JsonWriter& json, const std::string& name, std::string_view bytes) {
  if (is_readable_text(bytes)) {
    json.field(name, bytes);
  } else {
    json.field(name + "_base64", codec::base64_encode(bytes));
  }
}

std::string count_of(uint64_t count, const std::string& noun) {
  std::string digits = std::to_string(count);
  for (size_t at = digits.size(); at > 3; at -= 3) digits.insert(at - 3, ",");
  return digits + " " + noun + (count == 1 ? "" : "s");
}

std::string lease_name(int64_t lease) {
  return lease == 0 ? "none" : to_hex(static_cast<uint64_t>(lease), 16);
}

std::string describe_leases(int64_t before, int64_t after) {
  if (before != after) return " (lease " + lease_name(before) + " -> " + lease_name(after) + ")";
  return after == 0 ? "" : " (lease " + lease_name(after) + ")";
}

std::string shell_word(std::string_view bytes) {
  constexpr std::string_view kPlain =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/_-.,:@+";
  std::string word(bytes);
  if (!word.empty() && word.find_first_not_of(kPlain) == std::string::npos) return word;
  if (go_quote(word) == '"' + word + '"' && word.find('\'') == std::string::npos)
    return "'" + word + "'";
  // dash reads $'...' as another word. A command substitution drops newlines at its end.
  const size_t end = bytes.find_last_not_of('\n') + 1;
  word = "\"$(printf -- '";
  for (const char c : bytes.substr(0, end)) {
    if (kPlain.find(c) != std::string_view::npos) {
      word += c;
      continue;
    }
    word += '\\';
    for (const int shift : {6, 3, 0}) word += "01234567"[static_cast<uint8_t>(c) >> shift & 7];
  }
  return word.append("')").append(bytes.substr(end)) + '"';
}

bool ends_at_separator(std::string_view prefix) {
  return prefix.empty() || std::ispunct(static_cast<unsigned char>(prefix.back())) != 0;
}

bool continues_name(std::string_view prefix, std::string_view key) {
  return !ends_at_separator(prefix) && key.size() > prefix.size() && key[prefix.size()] != '/';
}

size_t common_prefix_size(std::string_view a, std::string_view b) {
  return static_cast<size_t>(std::mismatch(a.begin(), a.end(), b.begin(), b.end()).first -
                             a.begin());
}

std::string value_excerpt(std::string_view value, bool hex, size_t from) {
  const size_t end = excerpt_end(value, from);
  from = character_start(value, from);
  const std::string_view part = value.substr(from, end - from);
  std::string text = (from > 0 ? "..." : "") + (hex ? hex_escapes(part) : go_quote(part));
  if (end < value.size()) text += "...";
  if (part.size() < value.size()) text += " (" + humanize_bytes(value.size()) + ")";
  return text;
}

std::vector<std::string> diff_values(std::string_view before, std::string_view after, bool hex) {
  if (before == after) return {value_excerpt(after, hex) + " (same value)"};
  const auto has_lines = [](std::string_view text) {
    return !text.empty() && text.find('\n') < text.size() - 1 && is_readable_text(text);
  };
  if (hex || !has_lines(before) || !has_lines(after)) {
    const size_t from = excerpt_start(before, after);
    return {value_excerpt(before, hex, from) + " -> " + value_excerpt(after, hex, from) +
            note_of_hidden_differences(before, after, from)};
  }
  std::vector<std::string> lines = diff_lines(split_at(before, '\n'), split_at(after, '\n'));
  lines.insert(lines.begin(),
               humanize_bytes(before.size()) + " -> " + humanize_bytes(after.size()));
  return lines;
}

}  // namespace gatehouse::ctl
