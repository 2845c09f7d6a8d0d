#include "etcd/watch_frames.h"

#include <algorithm>

#include "common/base/buffers.h"
#include "common/base/check.h"
#include "common/codec/proto_fields.h"
#include "etcd/fields.h"

namespace gatehouse::etcd {

using fields::Event;
using fields::WatchResponse;

std::string encode_control(ResponseHeader header, const ControlFrame& frame) {
  std::string out;
  header.revision = frame.revision;
  append_header(out, header);
  codec::append_int64_field(out, WatchResponse::kWatchId, frame.watch_id);
  codec::append_bool_field(out, WatchResponse::kCreated, frame.created);
  codec::append_bool_field(out, WatchResponse::kCanceled, frame.canceled);
  codec::append_int64_field(out, WatchResponse::kCompactRevision, frame.compact_revision);
  if (!frame.reason.empty()) {
    codec::append_bytes_field(out, WatchResponse::kCancelReason, frame.reason);
  }
  return out;
}

void EventFrames::clear() {
  // A huge transaction must not keep its room for ever.
  recycle_buffer(bytes_, kKeptBytes);
  recycle_buffer(partial_, kKeptBytes);
  bytes_.resize(kRoom);
  marks_.clear();
}

void append_pair_prefix(std::string& out, const EventView& event) {
  const bool previous = !event.previous.empty();
  const size_t size =
      (event.deleted ? 2 : 0) + codec::bytes_field_size(Event::kKv, event.pair.size()) +
      (previous ? codec::bytes_field_size(Event::kPrevKv, event.previous.size()) : 0);
  codec::append_tag(out, WatchResponse::kEvents, codec::WireType::kBytes);
  codec::append_varint(out, size);
  codec::append_bool_field(out, Event::kType, event.deleted);  // DELETE is 1
  codec::append_tag(out, Event::kKv, codec::WireType::kBytes);
  codec::append_varint(out, event.pair.size());
}

void append_previous_prefix(std::string& out, const EventView& event) {
  if (event.previous.empty()) return;
  codec::append_tag(out, Event::kPrevKv, codec::WireType::kBytes);
  codec::append_varint(out, event.previous.size());
}

void EventFrames::append(const EventView& event) {
  append_pair_prefix(bytes_, event);
  bytes_ += event.pair;
  append_previous_prefix(bytes_, event);
  bytes_ += event.previous;
  marks_.push_back({bytes_.size(), event.revision});
}

void EventFrames::set_header(const ResponseHeader& header) {
  header_.clear();
  append_header(header_, header);
}

size_t EventFrames::index_from(int64_t revision) const {
  return static_cast<size_t>(
      std::lower_bound(marks_.begin(), marks_.end(), revision,
                       [](const Mark& mark, int64_t r) { return mark.revision < r; }) -
      marks_.begin());
}

std::string_view EventFrames::response(int64_t watch_id, int64_t from) {
  // The head goes right in front of the events, which stay where they are.
  constexpr char kIdTag = WatchResponse::kWatchId << 3;
  const auto id = static_cast<uint64_t>(watch_id);
  const size_t head_bytes = header_.size() + (id == 0 ? 0 : 1 + codec::varint_size(id));
  CHECK(head_bytes <= kRoom);
  char* to = std::copy(header_.begin(), header_.end(), bytes_.data() + kRoom - head_bytes);
  if (id != 0) {
    *to++ = kIdTag;
    codec::put_varint(to, id);
  }
  const std::string_view whole = std::string_view(bytes_).substr(kRoom - head_bytes);
  if (from <= first_revision()) return whole;
  const size_t index = index_from(from);
  CHECK(index < marks_.size());
  partial_ = whole.substr(0, head_bytes);
  partial_ += std::string_view(bytes_).substr(begin_of(index));
  return partial_;
}

void EventFrames::fragments(int64_t watch_id, int64_t from, size_t limit,
                            const std::function<void(std::string_view)>& send) const {
  std::string head = header_;
  codec::append_int64_field(head, WatchResponse::kWatchId, watch_id);
  size_t index = index_from(from);
  CHECK(index < marks_.size());

  if (head.size() + bytes_.size() - begin_of(index) < limit) {
    return send(head.append(bytes_, begin_of(index)));
  }
  constexpr size_t kMarkBytes = 2;
  while (index < marks_.size()) {
    const size_t begin = begin_of(index);
    size_t end = marks_[index++].end;  // one event at least, whatever its size
    while (index < marks_.size() && head.size() + kMarkBytes + marks_[index].end - begin < limit) {
      end = marks_[index++].end;
    }
    std::string piece = head;
    codec::append_bool_field(piece, WatchResponse::kFragment, index < marks_.size());
    send(piece.append(bytes_, begin, end - begin));
  }
}

}  // namespace gatehouse::etcd
