// WebSocket frames (RFC 6455 section 5) as a server reads and writes them: messages put together
// from their fragments, control frames between these. Without extensions. Pure; one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace gatehouse::websocket {

enum class Opcode : uint8_t {
  kContinuation = 0x0,
  kText = 0x1,
  kBinary = 0x2,
  kClose = 0x8,
  kPing = 0x9,
  kPong = 0xa,
};

// RFC 6455 section 7.4.1; the ones that this server says.
enum class CloseCode : uint16_t {
  kNormal = 1000,
  kGoingAway = 1001,
  kProtocolError = 1002,
  kMessageTooBig = 1009,
};

// Appends one unfragmented frame, unmasked as a server's are.
void append_frame(std::string& out, Opcode opcode, std::string_view payload);
// Appends a frame that is not the last of its message. The frames after it are kContinuation.
void append_fragment(std::string& out, Opcode opcode, std::string_view payload);
void append_close(std::string& out, CloseCode code, std::string_view reason = {});

class FrameReader {
 public:
  enum class Event : uint8_t {
    kNone,     // all bytes are taken, nothing is whole
    kMessage,  // text or binary: payload()
    kPing,     // payload() wants to come back in a pong
    kPong,
    kClose,   // payload(): two bytes of code and a reason, or nothing
    kBroken,  // the client breaks the protocol: error_code(), error(). Nothing is read after it.
  };

  // Of a message, over all its fragments.
  explicit FrameReader(size_t max_message_bytes) : max_message_bytes_(max_message_bytes) {}

  // Takes from the front of `bytes` up to the end of one event.
  Event next(std::string_view& bytes);

  // Of the event that next() returned; valid until it is called again.
  std::string_view payload() const { return control_frame() ? control_ : message_; }
  // Of the current message.
  size_t kept_bytes() const { return message_.size(); }
  CloseCode error_code() const { return error_code_; }
  const char* error() const { return error_; }

 private:
  static constexpr size_t kMaxHeadBytes = 14;  // 2, 8 of length, 4 of mask

  bool control_frame() const { return static_cast<uint8_t>(opcode_) >= 0x8; }
  size_t head_bytes_wanted() const;
  bool take_head(std::string_view& bytes);
  bool check_head();
  void take_payload(std::string_view& bytes);
  Event end_frame();
  bool fail(CloseCode code, const char* text);

  const size_t max_message_bytes_;
  char head_[kMaxHeadBytes];
  size_t head_size_ = 0;
  bool in_payload_ = false;
  bool final_ = false;
  Opcode opcode_ = Opcode::kContinuation;
  uint64_t left_ = 0;  // of the frame's payload
  uint64_t done_ = 0;
  char mask_[4] = {};
  bool in_message_ = false;      // a fragment has come and its last has not
  bool forget_message_ = false;  // it was told of
  std::string message_;
  std::string control_;
  CloseCode error_code_ = CloseCode::kNormal;
  const char* error_ = nullptr;
};

}  // namespace gatehouse::websocket
