#include "common/websocket/frames.h"

#include <algorithm>
#include <cstring>

#include "common/codec/fixed.h"

namespace gatehouse::websocket {

namespace {

constexpr uint8_t kFinal = 0x80;
constexpr uint8_t kReserved = 0x70;
constexpr uint8_t kMasked = 0x80;
constexpr uint8_t kLengthIn2Bytes = 126;
constexpr uint8_t kLengthIn8Bytes = 127;
constexpr size_t kMaxControlBytes = 125;
constexpr size_t kKeptBytes = 16 * 1024;

uint8_t byte(char c) { return static_cast<uint8_t>(c); }

// RFC 6455 section 7.4 and IANA's registry. 1004 is reserved; 1005, 1006 and 1015 are for APIs.
bool may_be_sent(uint16_t close_code) {
  return (close_code >= 1000 && close_code <= 1003) || (close_code >= 1007 && close_code <= 1014) ||
         (close_code >= 3000 && close_code <= 4999);
}

}  // namespace

void append_frame(std::string& out, Opcode opcode, std::string_view payload) {
  out.push_back(static_cast<char>(kFinal | static_cast<uint8_t>(opcode)));
  if (payload.size() < kLengthIn2Bytes) {
    out.push_back(static_cast<char>(payload.size()));
  } else if (payload.size() <= UINT16_MAX) {
    out.push_back(static_cast<char>(kLengthIn2Bytes));
    codec::append_big_endian(out, static_cast<uint16_t>(payload.size()));
  } else {
    out.push_back(static_cast<char>(kLengthIn8Bytes));
    codec::append_big_endian(out, static_cast<uint64_t>(payload.size()));
  }
  out.append(payload);
}

void append_fragment(std::string& out, Opcode opcode, std::string_view payload) {
  const size_t begin = out.size();
  append_frame(out, opcode, payload);
  out[begin] = static_cast<char>(opcode);  // without kFinal
}

void append_close(std::string& out, CloseCode code, std::string_view reason) {
  std::string payload;
  codec::append_big_endian(payload, static_cast<uint16_t>(code));
  payload.append(reason.substr(0, kMaxControlBytes - payload.size()));
  append_frame(out, Opcode::kClose, payload);
}

FrameReader::Event FrameReader::next(std::string_view& bytes) {
  if (forget_message_) {
    forget_message_ = false;
    message_.clear();
    if (message_.capacity() > kKeptBytes) std::string().swap(message_);
  }
  while (error_ == nullptr) {
    if (!in_payload_ && !take_head(bytes)) break;
    take_payload(bytes);
    if (left_ > 0) return Event::kNone;
    if (const Event event = end_frame(); event != Event::kNone) return event;
  }
  return error_ == nullptr ? Event::kNone : Event::kBroken;
}

size_t FrameReader::head_bytes_wanted() const {
  if (head_size_ < 2) return 2;
  const uint8_t length = byte(head_[1]) & ~kMasked;
  const size_t more = length == kLengthIn2Bytes ? 2 : length == kLengthIn8Bytes ? 8 : 0;
  return 2 + more + sizeof mask_;
}

// True once the head is whole and makes sense.
bool FrameReader::take_head(std::string_view& bytes) {
  for (;;) {
    const size_t wanted = head_bytes_wanted();
    if (head_size_ == wanted) return check_head();
    // An unmasked frame has no mask to wait for.
    if (head_size_ == 2 && (byte(head_[1]) & kMasked) == 0) {
      return fail(CloseCode::kProtocolError, "a client's frame must be masked");
    }
    if (bytes.empty()) return false;
    const size_t count = std::min(wanted - head_size_, bytes.size());
    std::memcpy(head_ + head_size_, bytes.data(), count);
    head_size_ += count;
    bytes.remove_prefix(count);
  }
}

bool FrameReader::check_head() {
  final_ = (byte(head_[0]) & kFinal) != 0;
  opcode_ = static_cast<Opcode>(byte(head_[0]) & 0x0f);
  const uint8_t length = byte(head_[1]) & ~kMasked;
  left_ = length == kLengthIn2Bytes   ? codec::load_big_endian<uint16_t>(head_ + 2)
          : length == kLengthIn8Bytes ? codec::load_big_endian<uint64_t>(head_ + 2)
                                      : length;
  std::memcpy(mask_, head_ + head_size_ - sizeof mask_, sizeof mask_);
  head_size_ = 0;
  done_ = 0;

  if ((byte(head_[0]) & kReserved) != 0) {
    return fail(CloseCode::kProtocolError, "no extension was negotiated");
  }
  switch (opcode_) {
    case Opcode::kContinuation:
      if (!in_message_) return fail(CloseCode::kProtocolError, "nothing to continue");
      break;
    case Opcode::kText:
    case Opcode::kBinary:
      if (in_message_) return fail(CloseCode::kProtocolError, "a message within a message");
      break;
    case Opcode::kClose:
    case Opcode::kPing:
    case Opcode::kPong:
      if (!final_ || left_ > kMaxControlBytes) {
        return fail(CloseCode::kProtocolError, "a control frame is one and small");
      }
      control_.clear();
      in_payload_ = true;
      return true;
    default:
      return fail(CloseCode::kProtocolError, "unknown opcode");
  }
  if (left_ > max_message_bytes_ || message_.size() > max_message_bytes_ - left_) {
    return fail(CloseCode::kMessageTooBig, "message too big");
  }
  in_message_ = true;
  in_payload_ = true;
  return true;
}

void FrameReader::take_payload(std::string_view& bytes) {
  const size_t count = static_cast<size_t>(std::min<uint64_t>(left_, bytes.size()));
  std::string& to = control_frame() ? control_ : message_;
  const size_t before = to.size();
  to.append(bytes.substr(0, count));
  for (size_t i = before; i < to.size(); ++i) {
    to[i] = static_cast<char>(to[i] ^ mask_[done_++ % sizeof mask_]);
  }
  left_ -= count;
  bytes.remove_prefix(count);
}

FrameReader::Event FrameReader::end_frame() {
  in_payload_ = false;
  switch (opcode_) {
    case Opcode::kClose:
      if (control_.size() == 1) {
        fail(CloseCode::kProtocolError, "a close code has two bytes");
        return Event::kBroken;
      }
      if (!control_.empty() && !may_be_sent(codec::load_big_endian<uint16_t>(control_.data()))) {
        fail(CloseCode::kProtocolError, "invalid close code");
        return Event::kBroken;
      }
      return Event::kClose;
    case Opcode::kPing:
      return Event::kPing;
    case Opcode::kPong:
      return Event::kPong;
    default:
      if (!final_) return Event::kNone;
      in_message_ = false;
      forget_message_ = true;
      return Event::kMessage;
  }
}

bool FrameReader::fail(CloseCode code, const char* text) {
  error_code_ = code;
  error_ = text;
  return false;
}

}  // namespace gatehouse::websocket
