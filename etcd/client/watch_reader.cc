#include "etcd/client/watch_reader.h"

#include <utility>

#include "common/codec/proto_fields.h"
#include "etcd/key_value.h"
#include "proto/rpc.pb.h"

namespace gatehouse::client {

using etcdserverpb::WatchResponse;

WatchReader::WatchReader(size_t size, OnEvent on_event)
    : on_event_(std::move(on_event)), walker_(*WatchResponse::descriptor(), size, *this) {}

void WatchReader::on_number(Walker::Field field, std::string_view encoded, uint64_t value) {
  const int number = field != nullptr ? field->number() : 0;
  const auto integer = static_cast<int64_t>(value);
  if (level_ == Level::kPair && number == mvccpb::KeyValue::kModRevisionFieldNumber) {
    note_revision(integer);
  }
  if (level_ != Level::kResponse) return;
  if (summary_.events == 0) summary_.head_bytes += encoded.size();
  if (number == WatchResponse::kWatchIdFieldNumber) summary_.watch_id = integer;
  if (number == WatchResponse::kCreatedFieldNumber) summary_.created = value != 0;
  if (number == WatchResponse::kCanceledFieldNumber) summary_.canceled = value != 0;
  if (number == WatchResponse::kFragmentFieldNumber) summary_.fragment = value != 0;
  if (number == WatchResponse::kCompactRevisionFieldNumber) summary_.compact_revision = integer;
}

transcode::WireWalker::Content WatchReader::on_length(Walker::Field field, std::string_view encoded,
                                                      size_t length) {
  const int number = field != nullptr ? field->number() : 0;
  field_ = level_ == Level::kResponse ? number : 0;
  if (field_ == WatchResponse::kEventsFieldNumber) ++summary_.events;
  if (summary_.events == 0) summary_.head_bytes += encoded.size() + length;

  if (field_ == WatchResponse::kEventsFieldNumber && !on_event_) {
    level_ = Level::kEvent;
    return Walker::Content::kFields;
  }
  if (level_ == Level::kEvent && number == mvccpb::Event::kKvFieldNumber) {
    level_ = Level::kPair;
    return Walker::Content::kFields;
  }
  return field_ != 0 ? Walker::Content::kWhole : Walker::Content::kChunks;
}

void WatchReader::on_message_end() {
  level_ = level_ == Level::kPair ? Level::kEvent : Level::kResponse;
}

void WatchReader::on_bytes(std::string_view bytes, bool) {
  if (field_ == WatchResponse::kHeaderFieldNumber) summary_.header = etcd::parse_header(bytes);
  if (field_ == WatchResponse::kCancelReasonFieldNumber) summary_.reason = bytes;
  if (field_ == WatchResponse::kEventsFieldNumber) valid_ = valid_ && deliver(bytes);
}

bool WatchReader::deliver(std::string_view encoded) {
  using mvccpb::Event;
  etcd::EventView event;
  codec::ProtoFields fields(encoded);
  while (fields.next()) {
    if (fields.number() == Event::kTypeFieldNumber) event.deleted = fields.int64() == Event::DELETE;
    if (fields.number() == Event::kKvFieldNumber) event.pair = fields.bytes();
    if (fields.number() == Event::kPrevKvFieldNumber) event.previous = fields.bytes();
  }
  etcd::KeyValue pair;
  if (!fields.ok() || !etcd::parse_key_value(event.pair, pair)) return false;
  event.revision = pair.modified;
  note_revision(event.revision);
  return on_event_(event);
}

void WatchReader::note_revision(int64_t revision) {
  if (summary_.events == 1) summary_.first_revision = revision;
  summary_.last_revision = revision;
}

}  // namespace gatehouse::client
