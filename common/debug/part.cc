#include "common/debug/part.h"

#include <utility>

#include "common/log/json_text.h"

namespace gatehouse::debug {
namespace {

void append_string(std::string& out, std::string_view text) {
  log::Buffer buffer;
  log::append_json_string(buffer, text);
  out.append(buffer.data(), buffer.size());
}

}  // namespace

bool Part::item() {
  if (items_ == max_items_) {
    ++left_out_;
    return false;
  }
  if (items_++ > 0) text_.append("},\n");
  text_.append("{\"source\":");
  append_string(text_, source_);
  return true;
}

void Part::add_name(std::string_view name) {
  text_ += ',';
  append_string(text_, name);
  text_ += ':';
}

Part& Part::add(std::string_view name, std::string_view text) {
  if (left_out_ > 0) return *this;
  add_name(name);
  append_string(text_, text);
  return *this;
}

Part& Part::add(std::string_view name, bool value) {
  return add_number(name, value ? "true" : "false");
}

Part& Part::add_number(std::string_view name, std::string_view digits) {
  if (left_out_ > 0) return *this;
  add_name(name);
  text_.append(digits);
  return *this;
}

std::string Part::take() {
  if (items_ > 0) text_ += '}';
  return std::exchange(text_, {});
}

}  // namespace gatehouse::debug
