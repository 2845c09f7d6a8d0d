// Name: a domain name as it stands in a message (RFC 1035, section 3.1): its labels from the left,
// each behind its length, then a zero for the root. Any bytes may be in a label.
//
// Names are equal without regard to the case of ASCII letters and keep the case they came with.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace gatehouse::dns {

class Name {
 public:
  static constexpr size_t kMaxBytes = 255;
  static constexpr size_t kMaxLabelBytes = 63;

  Name() : wire_(1, '\0') {}  // the root

  // "db.cluster.local", with a dot at its end or without; "." is the root. There are no escapes.
  // Nothing for what is no name.
  static std::optional<Name> parse(std::string_view text);

  // The one that begins at `at` of a message, compressed or not (section 4.1.4); `at` is moved
  // behind it. Nothing for what is none: a pointer that does not lead further back included, so
  // that none is followed for ever.
  static std::optional<Name> read(std::string_view message, size_t& at);

  // One more label on the left. False, and the name as it was, where it would be none any more.
  bool prepend(std::string_view label);

  // Uncompressed.
  const std::string& wire() const { return wire_; }
  // The same in lower case: equal for equal names.
  std::string folded() const;
  // From the left, without the root; views of this name.
  std::vector<std::string_view> labels() const;
  // With dots between the labels, of which so many on the left are left out. Nothing is escaped.
  std::string text(size_t without = 0) const;
  // The 4 or 16 bytes that "1.0.0.10.in-addr.arpa" or a name below ip6.arpa stands for; else "".
  std::string reversed_address() const;
  // Whether this is `zone` or a name below it.
  bool within(const Name& zone) const;

  friend bool operator==(const Name& a, const Name& b) { return a.folded() == b.folded(); }

 private:
  std::string wire_;
};

// ASCII letters in lower case.
std::string fold(std::string_view text);

}  // namespace gatehouse::dns
