// gRPC's length-prefixed messages, in any chunking: one byte of flags (1: compressed), four of
// length (big-endian), the message. https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md
//
// Pure; any thread, one at a time.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "common/base/client_memory.h"
#include "common/base/status.h"
#include "common/http/body_queue.h"
#include "common/rpc/parts.h"

namespace gatehouse::rpc {

// After its first message, a stream receives messages of up to this size whole. Such messages share
// their memory with those of other streams, and a failure cannot cut them off. The size is above
// the default limit of a request and below that of a watch fragment.
inline constexpr size_t kMaxWholeStreamBytes = size_t{1600} * 1024;

inline constexpr size_t kPrefixBytes = 5;

// The prefix of a message. CHECK: `bytes` fits 32 bits (the caller bounds what it sends).
std::array<char, kPrefixBytes> message_prefix(size_t bytes, bool compressed);

// Appends prefix and message.
void append_message(std::string& out, std::string_view message, bool compressed = false);

// Splits a byte stream into messages.
class MessageDecoder {
 public:
  struct Message {
    std::string_view bytes;
    bool compressed = false;
    size_t remaining = 0;  // after a part
  };
  enum class Next : uint8_t {
    kMessage,    // `message` is set
    kPart,       // `message` is set to the next part of a large one
    kNeedBytes,  // `in` is used up
    kError,      // error() says why; the decoder takes nothing more
  };

  // Messages longer than `max_bytes` are refused on their prefix, before any of them is kept.
  explicit MessageDecoder(size_t max_bytes) : max_bytes_(max_bytes) {}

  // Uncompressed messages above this size are returned in parts (parts.h). Not inside a message.
  void allow_parts(size_t max_whole_bytes = kMaxWholeMessageBytes) {
    max_whole_bytes_ = max_whole_bytes;
  }

  // While large messages arrive, the decoders of a thread keep one copy of what they have in
  // common. A proxy receives the same events once for each watcher that it forwards.
  void share_blocks() { shares_ = true; }

  // Takes bytes off the front of `in` up to the end of one message. A message that lies whole in
  // `in` is a view of it, without a copy; one that came in pieces is a view of the decoder, valid
  // until the next call.
  //
  // Errors, worded as grpc-go words them: ResourceExhausted "grpc: received message larger than max
  // (N vs. M)"; Internal "grpc: received unexpected payload format N".
  Next next(std::string_view& in, Message& message);

  // Makes a message that is a view of the decoder a view of `holder`, so that it outlives the
  // decoder. Call it right after next().
  void move_out(Message& message, std::string& holder);

  const Status& error() const { return error_; }

  // True between the first byte of a message and its last: a stream that ends here was cut.
  bool inside_message() const { return prefix_have_ != 0; }

  // Bytes of an unfinished message that are kept.
  size_t kept_bytes() const { return kept_.size() + (blocks_ != nullptr ? blocks_->size() : 0); }

 private:
  // Room is made as bytes come, not as the prefix promises: five bytes cost a peer nothing.
  static constexpr size_t kFirstReserve = 64 * 1024;

  bool read_prefix();
  // Both return true once kept_ is the whole message.
  bool gather(std::string_view& in);
  bool gather_shared(std::string_view& in);
  Next next_part(std::string_view& in, Message& message);

  size_t max_bytes_;
  std::array<char, kPrefixBytes> prefix_{};
  size_t prefix_have_ = 0;
  size_t length_ = 0;  // of the message, once the prefix is whole
  size_t returned_ = 0;  // of a message in parts
  size_t max_whole_bytes_ = SIZE_MAX;
  bool handed_out_ = false;
  bool shares_ = false;
  std::unique_ptr<http::BodyQueue> blocks_;  // what precedes kept_, if it is shared
  std::string kept_;
  client_memory::Hold memory_;  // of kept_, until the message is whole
  Status error_;
};

}  // namespace gatehouse::rpc
