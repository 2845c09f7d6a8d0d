#include "ctl/transfer/text_input.h"

#include <cerrno>
#include <cstring>

#include "common/base/saved_text.h"

namespace gatehouse::ctl {

TextInput::TextInput(std::FILE* file, std::function<void(size_t)> on_read)
    : file_(file), on_read_(std::move(on_read)) {
  read_piece();
}

void TextInput::append_bytes(size_t count) {
  const size_t size = piece_.size();
  piece_.resize(size + count);
  piece_.resize(size + std::fread(&piece_[size], 1, count, file_));
  if (std::ferror(file_) != 0) status_ = unavailable(std::strerror(errno));
  on_read_(piece_.size() - size);
}

void TextInput::read_piece() {
  constexpr size_t kReadBytes = size_t{64} << 10;
  offset_ += piece_.size();
  position_ = 0;
  piece_ = utf16_mark_;
  append_bytes(kReadBytes);
  if (offset_ == 0) {
    const std::string_view start = std::string_view(piece_).substr(0, 4);
    if (start.starts_with("\x1f\x8b") || start == "\x28\xb5\x2f\xfd" || start == "PK\3\4") {
      status_ = invalid_argument("the file is compressed; decompress it first");
    } else if (start.starts_with("\xfe\xff") ||
               (start.starts_with("\xff\xfe") && start.find('\0') != 2)) {
      utf16_mark_ = start.substr(0, 2);
    } else if (start.find('\0') != std::string_view::npos) {
      status_ =
          invalid_argument("the file is not JSON in UTF-8, or in UTF-16 with a byte order mark");
    } else if (start.starts_with("\xef\xbb\xbf")) {
      piece_.erase(0, 3);
    }
  }
  if (!utf16_mark_.empty()) {
    // A surrogate pair must be converted as a whole.
    const char high_byte = piece_[piece_.size() - (utf16_mark_[0] == '\xff' ? 1 : 2)];
    if ((high_byte & 0xfc) == 0xd8) append_bytes(2);
    const Result<std::string> text = decode_saved_text(piece_);
    if (text.ok()) piece_ = *text;
    if (status_.ok()) status_ = text.status();
  }
  if (offset_ - entry_start_ > kMaxEntryBytes) {
    status_ = resource_exhausted("the entry exceeds the limit of " +
                                 std::to_string(kMaxEntryBytes >> 20) + " MiB");
  }
  if (!status_.ok()) piece_.clear();
}

}  // namespace gatehouse::ctl
