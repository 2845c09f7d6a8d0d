// Responses as dig would print them, read by other code than that which writes them. What is no
// message at all ends the process: the fuzz target looks for that.
#pragma once

#include <arpa/inet.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/check.h"

namespace gatehouse::dns {

struct Told {
  uint16_t id = 0;
  int rcode = 0;
  bool authoritative = false;
  bool truncated = false;
  std::vector<std::string> questions;  // "db.local. A"
  std::vector<std::string> answers;    // "db.local. 60 A 10.0.0.1"
  std::vector<std::string> authority;
  std::vector<std::string> additional;
  int edns_bytes = 0;  // 0: no EDNS
};

class ResponseReader {
 public:
  explicit ResponseReader(std::string_view bytes) : bytes_(bytes) {}

  Told read() {
    Told told;
    told.id = word();
    const int flags = word();
    CHECK_MSG((flags & 0x8000) != 0, "no response");
    told.authoritative = (flags & 0x0400) != 0;
    told.truncated = (flags & 0x0200) != 0;
    told.rcode = flags & 0xf;
    const int counts[] = {word(), word(), word(), word()};
    for (int i = 0; i < counts[0]; ++i) {
      const std::string question = name();
      told.questions.push_back(question + " " + type(word()));
      word();
    }
    std::vector<std::string>* const sections[] = {&told.answers, &told.authority, &told.additional};
    for (int section = 0; section < 3; ++section) {
      for (int i = 0; i < counts[section + 1]; ++i) record(told, *sections[section]);
    }
    CHECK_MSG(at_ == bytes_.size(), "bytes behind the last record");
    return told;
  }

 private:
  int byte() {
    CHECK_MSG(at_ < bytes_.size(), "the response ends early");
    return static_cast<unsigned char>(bytes_[at_++]);
  }
  int word() {
    const int high = byte();
    return high << 8 | byte();
  }
  uint32_t long_word() {
    const auto high = static_cast<uint32_t>(word());
    return high << 16 | static_cast<uint32_t>(word());
  }

  std::string name() {
    std::string text;
    size_t after = 0;
    int jumps = 0;
    for (int length = byte(); length != 0; length = byte()) {
      if (length >= 0xc0) {
        const size_t target = static_cast<size_t>(length & 0x3f) << 8 | static_cast<size_t>(byte());
        if (after == 0) after = at_;
        CHECK_MSG(++jumps < 128 && target < at_ - 2, "a pointer that leads nowhere");
        at_ = target;
        continue;
      }
      for (; length > 0; --length) text += static_cast<char>(byte());
      text += '.';
    }
    if (after != 0) at_ = after;
    return text.empty() ? "." : text;
  }

  static std::string type(int number) {
    switch (number) {
      case 1:
        return "A";
      case 2:
        return "NS";
      case 5:
        return "CNAME";
      case 6:
        return "SOA";
      case 12:
        return "PTR";
      case 15:
        return "MX";
      case 16:
        return "TXT";
      case 28:
        return "AAAA";
      case 33:
        return "SRV";
      default:
        return "TYPE" + std::to_string(number);
    }
  }

  std::string address(int family, size_t bytes) {
    std::string raw;
    for (size_t i = 0; i < bytes; ++i) raw += static_cast<char>(byte());
    char text[INET6_ADDRSTRLEN];
    return inet_ntop(family, raw.data(), text, sizeof(text));
  }

  std::string data(const std::string& of, size_t end) {
    if (of == "A") return address(AF_INET, 4);
    if (of == "AAAA") return address(AF_INET6, 16);
    std::string text;
    if (of == "TXT") {
      while (at_ < end) {
        text += text.empty() ? "\"" : " \"";
        for (int length = byte(); length > 0; --length) text += static_cast<char>(byte());
        text += '"';
      }
      return text;
    }
    const int words = of == "SRV" ? 3 : of == "MX" ? 1 : 0;
    for (int i = 0; i < words; ++i) text += std::to_string(word()) + " ";
    text += name();
    if (of != "SOA") return text;
    text += " " + name();
    for (int i = 0; i < 5; ++i) text += " " + std::to_string(long_word());
    return text;
  }

  void record(Told& told, std::vector<std::string>& section) {
    const std::string owner = name();
    const int number = word();
    const int record_class = word();
    const uint32_t ttl = long_word();
    const auto bytes = static_cast<size_t>(word());
    const size_t end = at_ + bytes;
    if (number == 41) {
      CHECK_MSG(told.edns_bytes == 0 && owner == "." && bytes == 0, "a bad OPT");
      told.edns_bytes = record_class;
      told.rcode |= static_cast<int>(ttl >> 24) << 4;
      return;
    }
    const std::string kind = type(number);
    section.push_back(owner + " " + std::to_string(ttl) + " " + kind + " " + data(kind, end));
    CHECK_MSG(at_ == end && record_class == 1, "a record of another length");
  }

  const std::string_view bytes_;
  size_t at_ = 0;
};

inline Told read_response(std::string_view bytes) { return ResponseReader(bytes).read(); }

}  // namespace gatehouse::dns
