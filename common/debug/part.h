// Part: what one source says on a page below /debug/: items, each a JSON object on a line of its
// own, so that grep and jq both find their way.
#pragma once

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace gatehouse::debug {

class Part {
 public:
  // Of one source; what is more is counted only.
  static constexpr size_t kMaxItems = 1000;

  // `source` is in every item: "loop 0".
  explicit Part(std::string_view source, bool show_keys = false)
      : source_(source), show_keys_(show_keys) {}

  // Begins an item; add() goes on with it. False: there are enough, and add() does nothing until
  // the next.
  bool item();
  // For items that the configuration bounds, and that programs need completely.
  void lift_limit() { max_items_ = SIZE_MAX; }

  // Names are literals. A text may be any bytes; what is not UTF-8 is replaced.
  Part& add(std::string_view name, std::string_view text);
  Part& add(std::string_view name, const char* text) { return add(name, std::string_view(text)); }
  Part& add(std::string_view name, bool value);
  Part& add(std::string_view name, std::integral auto number) {
    return add_number(name, std::to_string(number));
  }
  // For names that clients have chosen, which not every reader of the page may see.
  Part& add_key(std::string_view name, std::string_view key) {
    return add(name, show_keys_ ? key : "(hidden: needs permission to read all keys)");
  }
  // Likewise for a figure that describes such keys.
  Part& add_size(std::string_view name, size_t size, bool is_public) {
    return show_keys_ || is_public ? add(name, size) : add_key(name, {});
  }

  // The items with commas and line feeds between them; "" without any.
  std::string take();
  size_t left_out() const { return left_out_; }

 private:
  Part& add_number(std::string_view name, std::string_view digits);
  void add_name(std::string_view name);

  const std::string source_;
  const bool show_keys_;
  std::string text_;
  size_t max_items_ = kMaxItems;
  size_t items_ = 0;
  size_t left_out_ = 0;
};

}  // namespace gatehouse::debug
