#include "common/rpc/framing.h"

#include <algorithm>
#include <utility>

#include "common/base/buffers.h"
#include "common/base/check.h"
#include "common/codec/fixed.h"

namespace gatehouse::rpc {

std::array<char, kPrefixBytes> message_prefix(size_t bytes, bool compressed) {
  CHECK(bytes <= UINT32_MAX);
  std::array<char, kPrefixBytes> prefix;
  prefix[0] = compressed ? 1 : 0;
  codec::store_big_endian(prefix.data() + 1, static_cast<uint32_t>(bytes));
  return prefix;
}

void append_message(std::string& out, std::string_view message, bool compressed) {
  const auto prefix = message_prefix(message.size(), compressed);
  out.append(prefix.data(), prefix.size());
  out.append(message);
}

bool MessageDecoder::read_prefix() {
  const uint8_t format = static_cast<uint8_t>(prefix_[0]);
  if (format > 1) {
    error_ = internal_error("grpc: received unexpected payload format " + std::to_string(format));
    return false;
  }
  length_ = codec::load_big_endian<uint32_t>(prefix_.data() + 1);
  if (length_ > max_bytes_) {
    error_ =
        resource_exhausted("grpc: received message larger than max (" + std::to_string(length_) +
                           " vs. " + std::to_string(max_bytes_) + ")");
    return false;
  }
  return true;
}

MessageDecoder::Next MessageDecoder::next(std::string_view& in, Message& message) {
  if (!error_.ok()) return Next::kError;
  if (handed_out_) {
    handed_out_ = false;
    // A stream of mostly small messages does not keep the room of its largest for ever.
    recycle_buffer(kept_, kFirstReserve);
  }
  if (prefix_have_ < kPrefixBytes) {
    const size_t take = std::min(kPrefixBytes - prefix_have_, in.size());
    std::copy_n(in.data(), take, prefix_.data() + prefix_have_);
    prefix_have_ += take;
    in.remove_prefix(take);
    if (prefix_have_ < kPrefixBytes) return Next::kNeedBytes;
    if (!read_prefix()) return Next::kError;
  }
  if (length_ > max_whole_bytes_ && prefix_[0] == 0) return next_part(in, message);
  if (blocks_ == nullptr && kept_.empty() && in.size() >= length_) {
    message.bytes = in.substr(0, length_);
    in.remove_prefix(length_);
  } else {
    if (shares_ && kept_bytes() == 0 && http::BodyQueue::worth_sharing(length_)) {
      blocks_ = std::make_unique<http::BodyQueue>();
    }
    const bool whole = blocks_ != nullptr ? gather_shared(in) : gather(in);
    memory_.set(whole ? 0 : kept_.capacity());
    if (!whole) return Next::kNeedBytes;
    message.bytes = kept_;
    handed_out_ = true;
  }
  message.compressed = prefix_[0] == 1;
  prefix_have_ = 0;
  return Next::kMessage;
}

bool MessageDecoder::gather(std::string_view& in) {
  const size_t take = std::min(length_ - kept_.size(), in.size());
  if (kept_.capacity() - kept_.size() < take) {
    kept_.reserve(
        std::min(length_, std::max({kFirstReserve, 2 * kept_.size(), kept_.size() + take})));
  }
  kept_.append(in.data(), take);
  in.remove_prefix(take);
  return kept_.size() == length_;
}

bool MessageDecoder::gather_shared(std::string_view& in) {
  kept_.reserve(http::BodyQueue::kPieceBytes);
  while (blocks_->size() < length_) {
    // Blocks are cut from the end, because such messages differ at their start.
    const size_t missing = (length_ - kept_bytes() - 1) % http::BodyQueue::kPieceBytes + 1;
    const std::string_view part = in.substr(0, missing);
    kept_.append(part);
    in.remove_prefix(part.size());
    if (part.size() < missing) return false;
    blocks_->append_shared(kept_);
    kept_.clear();
  }
  kept_.reserve(length_);
  std::exchange(blocks_, nullptr)->take(length_, kept_);
  return true;
}

MessageDecoder::Next MessageDecoder::next_part(std::string_view& in, Message& message) {
  constexpr size_t kMaxBytes = 16384;  // a frame, also when they have piled up
  if (in.empty()) return Next::kNeedBytes;
  message.bytes = in.substr(0, std::min(kMaxBytes, length_ - returned_));
  in.remove_prefix(message.bytes.size());
  if (returned_ == 0) {
    message.bytes = kept_.append(message.bytes);
    if (kept_.size() < kMinFirstPartBytes) return Next::kNeedBytes;
    handed_out_ = true;
  }
  returned_ += message.bytes.size();
  message.remaining = length_ - returned_;
  if (message.remaining == 0) {
    returned_ = 0;
    prefix_have_ = 0;
  }
  return Next::kPart;
}

void MessageDecoder::move_out(Message& message, std::string& holder) {
  if (!handed_out_) return;
  holder = std::move(kept_);
  kept_.clear();
  handed_out_ = false;
  message.bytes = holder;
}

}  // namespace gatehouse::rpc
