// A large response message can be sent and received in parts, so that no process holds all of it:
// see ServerCall::send_part() and ClientHandler::on_part(). On the wire it is an ordinary message.
#pragma once

#include <cstddef>

namespace gatehouse::rpc {

// Messages up to this size always arrive whole from the network.
inline constexpr size_t kMaxWholeMessageBytes = size_t{256} * 1024;
// With a string's terminator, the largest size that the allocator caches per thread.
inline constexpr size_t kPartBytes = size_t{32} * 1024 - 1;
// The first part that a client receives from the network is at least this long.
inline constexpr size_t kMinFirstPartBytes = 1024;
// A sender of parts pauses while more than this is queued for the receiver.
inline constexpr size_t kPartWindowBytes = size_t{128} * 1024;

}  // namespace gatehouse::rpc
