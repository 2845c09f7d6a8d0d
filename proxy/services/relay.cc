#include "proxy/services/relay.h"

#include <google/protobuf/descriptor.h>

#include <utility>

#include "common/base/check.h"
#include "common/codec/proto_fields.h"

namespace gatehouse::services {
namespace {

// Shorter messages are forwarded whole, which saves looking at their fields.
constexpr size_t kOpaqueMessageBytes = 4096;

// Appends a field that covers some or all of `gap`, and returns its size.
size_t append_filler(std::string& out, size_t gap) {
  constexpr uint32_t kUnusedField = 15;
  constexpr char kZeros[127] = {};  // the most with a length of one byte
  if (gap == 1) {                   // only inside a key or value
    out += '\0';
    return 1;
  }
  const size_t bytes = gap <= sizeof kZeros + 2 ? gap : sizeof kZeros;
  codec::append_bytes_field(out, kUnusedField, {kZeros, bytes - 2});
  return bytes;
}

}  // namespace

Relay::Relay(rpc::ServerCall& client, std::unique_ptr<rpc::ClientCall> member, size_t size,
             uint64_t stall_timeout_ms)
    : client_(client),
      member_(std::move(member)),
      walker_(*transcode::streamed_response_type(client.method().path()), size, *this),
      remaining_(size),
      stall_(client.executor(), stall_timeout_ms, [this](const Status& why) { end(why); }) {}

void Relay::on_part(std::string_view bytes) {
  part_.reserve(bytes.size() + kOpaqueMessageBytes - 1);
  if (!walker_.feed(bytes)) {
    return end(internal_error("gatehouse-proxy: the member's response is malformed"));
  }
  flush();
  if (remaining_ > 0 && !client_.can_send()) return stall_.blocked();
  member_->want_message();
}

void Relay::on_can_send() {
  stall_.unblocked();
  if (failure_) return fill_gaps();
  if (member_) member_->want_message();
}

void Relay::on_finish(const rpc::CallResult& result) {
  if (result.status.code() == StatusCode::kDeadlineExceeded && client_.deadline_ms()) {
    return member_.reset();  // the client's call has the same deadline, which ends it
  }
  if (remaining_ == 0) return end(result.status, result.trailing);
  CHECK_MSG(!result.status.ok(), "a truncated message is an error");
  failure_ = result;
  member_.reset();
  gaps_ = walker_.undelivered();
  fill_gaps();
}

void Relay::fill_gaps() {
  for (size_t& gap : gaps_) {
    while (gap > 0) {
      if (!client_.can_send()) return stall_.blocked();
      while (gap > 0 && part_.size() < rpc::kPartBytes / 2) gap -= append_filler(part_, gap);
      flush();
    }
  }
  end(failure_->status, failure_->trailing);
}

void Relay::flush() {
  if (part_.empty()) return;
  remaining_ -= part_.size();
  client_.send_part(std::exchange(part_, {}), remaining_);
}

void Relay::end(const Status& status, const rpc::Metadata& trailing) {
  stall_.stop();
  client_.finish(status, trailing);
  member_.reset();
}

void Relay::on_number(Walker::Field, std::string_view encoded, uint64_t) { part_ += encoded; }

transcode::WireWalker::Content Relay::on_length(Walker::Field field, std::string_view encoded,
                                                size_t length) {
  part_ += encoded;
  if (field == nullptr || field->message_type() == nullptr) return Walker::Content::kChunks;
  return length < kOpaqueMessageBytes ? Walker::Content::kWhole : Walker::Content::kFields;
}

void Relay::on_bytes(std::string_view bytes, bool) { part_ += bytes; }

}  // namespace gatehouse::services
