// Lists of texts. Pure; any thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace gatehouse {

template <typename Texts>
bool contains(const Texts& items, std::string_view text) {
  return std::find(std::begin(items), std::end(items), text) != std::end(items);
}

// Empty items count, so there is at least one. They point into `text`.
inline std::vector<std::string_view> split_at(std::string_view text, char separator) {
  std::vector<std::string_view> items;
  while (true) {
    items.push_back(text.substr(0, text.find(separator)));
    if (items.back().size() == text.size()) return items;
    text.remove_prefix(items.back().size() + 1);
  }
}

template <typename Texts>
std::string join_with(const Texts& items, std::string_view separator) {
  std::string text;
  std::string_view before;
  for (const auto& item : items) text.append(std::exchange(before, separator)).append(item);
  return text;
}

}  // namespace gatehouse
