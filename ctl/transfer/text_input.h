// TextInput: a saved text file as a RapidJSON input stream of UTF-8, read in pieces. It drops a
// byte order mark, converts UTF-16 and counts lines.
#pragma once

#include <cstdint>
#include <cstdio>
#include <functional>
#include <string>

#include "common/base/status.h"

namespace gatehouse::ctl {

class TextInput {
 public:
  // Bounds the memory that a parser needs for one entry.
  static constexpr size_t kMaxEntryBytes = size_t{256} << 20;

  // `on_read` is called with the size of each piece.
  TextInput(std::FILE* file, std::function<void(size_t)> on_read);

  // An error also ends the text.
  bool at_end() const { return position_ == piece_.size(); }
  const Status& status() const { return status_; }
  uint64_t line() const { return line_; }
  void start_entry() { entry_start_ = Tell(); }

  // RapidJSON's Stream concept. Its reader does not call the functions that write.
  using Ch = char;
  char Peek() const { return piece_[position_]; }
  char Take() {
    if (at_end()) return '\0';
    const char c = piece_[position_++];
    if (at_end()) read_piece();
    if (c == '\n' || (c == '\r' && Peek() != '\n')) ++line_;
    return c;
  }
  size_t Tell() const { return offset_ + position_; }
  static char* PutBegin() { return nullptr; }
  static void Put(char) {}
  static size_t PutEnd(char*) { return 0; }

 private:
  void read_piece();
  void append_bytes(size_t count);

  std::FILE* const file_;
  const std::function<void(size_t)> on_read_;
  std::string utf16_mark_;  // empty for UTF-8
  std::string piece_;
  size_t offset_ = 0;  // of piece_ in the text
  size_t position_ = 0;
  size_t entry_start_ = 0;
  uint64_t line_ = 1;
  Status status_;
};

}  // namespace gatehouse::ctl
