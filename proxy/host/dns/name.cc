#include "proxy/host/dns/name.h"

#include <cstdint>
#include <utility>

#include "common/base/ascii.h"

namespace gatehouse::dns {

std::string fold(std::string_view text) { return ascii::lower(text); }

// The length of a label is below any letter: the whole may be folded at once.
std::string Name::folded() const { return fold(wire_); }

std::optional<Name> Name::parse(std::string_view text) {
  Name name;
  if (text == ".") return name;
  if (text.ends_with('.')) text.remove_suffix(1);
  for (;;) {
    const size_t dot = text.rfind('.');
    if (!name.prepend(dot == std::string_view::npos ? text : text.substr(dot + 1))) {
      return std::nullopt;
    }
    if (dot == std::string_view::npos) return name;
    text = text.substr(0, dot);
  }
}

bool Name::prepend(std::string_view label) {
  if (label.empty() || label.size() > kMaxLabelBytes ||
      wire_.size() + 1 + label.size() > kMaxBytes) {
    return false;
  }
  wire_.insert(0, label);
  wire_.insert(wire_.begin(), static_cast<char>(label.size()));
  return true;
}

std::optional<Name> Name::read(std::string_view message, size_t& at) {
  constexpr uint8_t kPointer = 0xc0;
  const auto byte = [message](size_t i) { return static_cast<uint8_t>(message[i]); };
  Name name;
  name.wire_.clear();
  size_t begin = at;  // of the labels that are being read
  size_t next = at;
  std::optional<size_t> end;
  while (next < message.size()) {
    const uint8_t length = byte(next);
    if (length >= kPointer) {
      if (message.size() - next < 2) return std::nullopt;
      const size_t target = static_cast<size_t>(length - kPointer) << 8 | byte(next + 1);
      if (!end) end = next + 2;
      if (target >= begin) return std::nullopt;
      begin = next = target;
      continue;
    }
    if (length > kMaxLabelBytes || message.size() - next <= length ||
        name.wire_.size() + 1 + length > kMaxBytes) {
      return std::nullopt;
    }
    name.wire_.append(message, next, size_t{length} + 1);
    next += size_t{length} + 1;
    if (length > 0) continue;
    at = end.value_or(next);
    return name;
  }
  return std::nullopt;
}

std::vector<std::string_view> Name::labels() const {
  std::vector<std::string_view> labels;
  for (size_t at = 0; wire_[at] != '\0';) {
    const auto length = static_cast<uint8_t>(wire_[at]);
    labels.push_back(std::string_view(wire_).substr(at + 1, length));
    at += size_t{length} + 1;
  }
  return labels;
}

std::string Name::text(size_t without) const {
  const std::vector<std::string_view> all = labels();
  std::string text;
  for (size_t i = without; i < all.size(); ++i) text.append(i > without ? "." : "").append(all[i]);
  return text;
}

std::string Name::reversed_address() const {
  const std::vector<std::string_view> all = labels();
  const bool v4 = all.size() == 4 + 2 && fold(text(4)) == "in-addr.arpa";
  const bool v6 = all.size() == 32 + 2 && fold(text(32)) == "ip6.arpa";
  std::string address;
  for (size_t left = v4 || v6 ? all.size() - 2 : 0; left > 0;) {
    std::string digits(all[--left]);
    if (v6) digits += all[--left];
    const auto byte = ascii::parse_integer<uint8_t>(digits, v4 ? 10 : 16);
    if (!byte) return "";
    address += static_cast<char>(*byte);
  }
  return address;
}

bool Name::within(const Name& zone) const {
  size_t at = 0;
  while (wire_.size() - at > zone.wire_.size()) at += size_t{static_cast<uint8_t>(wire_[at])} + 1;
  return fold(std::string_view(wire_).substr(at)) == zone.folded();
}

}  // namespace gatehouse::dns
