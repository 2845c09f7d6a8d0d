#include "member/api/kv_response.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "common/base/check.h"
#include "common/codec/proto_fields.h"
#include "etcd/fields.h"
#include "member/api/response_cost.h"
#include "member/backend/cache_only.h"

namespace gatehouse::api {

class KvResponse::Planner {
 public:
  enum class Message : uint8_t { kTxn, kOperation, kOther };

  Planner(KvResponse& response, const apply::PendingReads& pending,
          const std::atomic<bool>& canceled)
      : response_(response), pending_(pending), canceled_(canceled) {}

  Status add_fields(std::string_view fields, Message message) {
    for (codec::ProtoFields field(fields); field.next();) {
      GATEHOUSE_RETURN_IF_ERROR(add_field(field, message));
    }
    return Status();
  }

 private:
  Status add_field(const codec::ProtoFields& field, Message message) {
    const uint32_t number = field.number();
    if (number == apply::PendingRead::kPlaceholder) return add_read();
    std::string& bytes = response_.segments_.emplace_back().bytes;
    if (field.is_varint()) {
      codec::append_uint64_field(bytes, number, field.uint64());
    } else if (message == Message::kOperation ||
               (message == Message::kTxn && number == etcd::fields::TxnResponse::kResponses)) {
      const size_t before = response_.size_;
      GATEHOUSE_RETURN_IF_ERROR(add_fields(field.bytes(), type_of(message, number)));
      codec::append_tag(bytes, number, codec::WireType::kBytes);
      codec::append_varint(bytes, response_.size_ - before);
    } else {
      codec::append_bytes_field(bytes, number, field.bytes());
    }
    response_.size_ += bytes.size();
    return Status();
  }

  static Message type_of(Message parent, uint32_t number) {
    if (parent == Message::kTxn) return Message::kOperation;
    return number == etcd::fields::ResponseOp::kResponseTxn ? Message::kTxn : Message::kOther;
  }

  Status add_read() {
    if (canceled_) return Status(StatusCode::kCanceled, "context canceled");
    CHECK(next_ < pending_.reads.size());
    const apply::PendingRead& read = pending_.reads[next_++];
    auto cursor = std::make_unique<mvcc::RangeCursor>(
        mvcc::RangeCursor::after(pending_.view, read.query(), read.last));
    cursor->write_as(read.field);
    response_.size_ += cursor->measure();
    if (backend::CacheOnly::has_missed()) return backend::CacheOnly::error();
    GATEHOUSE_RETURN_IF_ERROR(cursor->status());
    response_.rows_.push_back(cursor->rows());
    response_.orders_.set(response_.orders_.bytes() + cursor->held_bytes());
    response_.segments_.push_back({{}, std::move(cursor)});
    if (response_.size_ > UINT32_MAX) {
      return resource_exhausted("grpc: message too large (more than 4 GiB); request fewer keys");
    }
    return check_order_bytes(response_.orders_.bytes());
  }

  KvResponse& response_;
  const apply::PendingReads& pending_;
  const std::atomic<bool>& canceled_;
  size_t next_ = 0;
};

KvResponse::KvResponse(std::unique_ptr<mvcc::RangeCursor> cursor, size_t size)
    : size_(size), orders_(cursor->held_bytes()) {
  segments_.push_back({{}, std::move(cursor)});
}

Result<std::unique_ptr<KvResponse>> KvResponse::plan(std::string_view fields, bool is_txn,
                                                     const apply::PendingReads& pending,
                                                     const std::atomic<bool>& canceled) {
  std::unique_ptr<KvResponse> response(new KvResponse());
  Planner planner(*response, pending, canceled);
  GATEHOUSE_RETURN_IF_ERROR(
      planner.add_fields(fields, is_txn ? Planner::Message::kTxn : Planner::Message::kOther));
  return response;
}

void KvResponse::read(size_t fill, std::string& out) {
  backend::CacheOnly scope;
  append(fill, out);
  waiting_ = scope.missed();
}

void KvResponse::append(size_t fill, std::string& out) {
  const size_t before = out.size();
  while (out.size() < fill && !segments_.empty()) {
    const Segment& segment = segments_.front();
    const std::string_view part =
        std::string_view(segment.bytes).substr(offset_, fill - out.size());
    out += part;
    offset_ += part.size();
    if (offset_ < segment.bytes.size()) break;
    if (segment.cursor != nullptr) {
      segment.cursor->read(fill, out);
      status_ = segment.cursor->status();
      if (!segment.cursor->done()) break;
    }
    segments_.pop_front();
    offset_ = 0;
  }
  read_bytes_ += out.size() - before;
}

bool KvResponse::refresh(const std::shared_ptr<const mvcc::View>& newest) {
  bool all = true;
  for (const Segment& segment : segments_) {
    if (segment.cursor != nullptr && !segment.cursor->refresh(newest)) all = false;
  }
  return all;
}

std::list<KvResponse::Segment>::iterator KvResponse::first_cursor() {
  return std::ranges::find_if(segments_,
                              [](const Segment& each) { return each.cursor != nullptr; });
}

bool KvResponse::try_copy_rest() {
  waiting_ = false;
  if (copy_ == nullptr) copy_ = client_memory::try_hold(size_ - read_bytes_);
  if (copy_ == nullptr) return false;
  // What is already in memory, also from earlier attempts, is not copied again.
  std::list<Segment> ready;
  ready.splice(ready.end(), segments_, segments_.begin(), first_cursor());
  const size_t ready_offset = std::exchange(offset_, 0);
  constexpr size_t kPieceBytes = size_t{256} << 10;
  do {
    std::string piece;
    piece.reserve(kPieceBytes);
    read(kPieceBytes, piece);
    if (!status_.ok()) return true;
    read_bytes_ -= piece.size();
    piece.shrink_to_fit();
    if (!piece.empty()) ready.push_back({std::move(piece), nullptr});
  } while (!segments_.empty() && !waiting_);
  segments_.splice(segments_.begin(), ready);
  offset_ = ready_offset;
  return !waiting_;
}

}  // namespace gatehouse::api
