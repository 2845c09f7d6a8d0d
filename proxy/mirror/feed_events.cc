#include "proxy/mirror/feed_events.h"

#include <utility>

#include "common/codec/proto_fields.h"
#include "etcd/fields.h"
#include "proto/rpc.pb.h"

namespace gatehouse::mirror {

std::string feed_watch_request(const KeyRange& range, int64_t from, int64_t watch_id) {
  using Field = etcd::fields::WatchCreateRequest;
  std::string create;
  codec::append_bytes_field(create, Field::kKey, range.key);
  if (!range.end.empty()) codec::append_bytes_field(create, Field::kRangeEnd, range.end);
  codec::append_int64_field(create, Field::kStartRevision, from);
  codec::append_bool_field(create, Field::kProgressNotify, true);
  codec::append_int64_field(create, Field::kWatchId, watch_id);
  std::string request;
  codec::append_bytes_field(request, etcd::fields::WatchRequest::kCreateRequest, create);
  return request;
}

EventApplier::EventApplier(Store& store, size_t size)
    : store_(store), walker_(*etcdserverpb::WatchResponse::descriptor(), size, *this) {}

void EventApplier::on_number(Walker::Field field, std::string_view, uint64_t value) {
  using Field = etcd::fields::WatchResponse;
  const int number = field != nullptr ? field->number() : 0;
  if (number == Field::kWatchId) response_.watch_id = static_cast<int64_t>(value);
  if (number == Field::kCreated) response_.created = value != 0;
  if (number == Field::kCanceled) response_.canceled = value != 0;
  if (number == Field::kCompactRevision) response_.compact_revision = static_cast<int64_t>(value);
  if (number == Field::kFragment && value != 0) valid_ = false;
}

transcode::WireWalker::Content EventApplier::on_length(Walker::Field field, std::string_view,
                                                       size_t) {
  field_ = field != nullptr ? field->number() : 0;
  return field != nullptr ? Walker::Content::kWhole : Walker::Content::kChunks;
}

void EventApplier::on_bytes(std::string_view bytes, bool) {
  using Field = etcd::fields::WatchResponse;
  if (field_ == Field::kHeader) response_.header = etcd::parse_header(bytes);
  if (field_ == Field::kCancelReason) response_.reason = bytes;
  if (field_ == Field::kEvents) valid_ = valid_ && apply(bytes);
}

bool EventApplier::apply(std::string_view event) {
  bool deleted = false;
  std::string_view pair;
  codec::ProtoFields fields(event);
  while (fields.next()) {
    if (fields.number() == etcd::fields::Event::kType) deleted = fields.int64() == 1;
    if (fields.number() == etcd::fields::Event::kKv) pair = fields.bytes();
  }
  EntryRef entry = EntryRef::parse(pair);
  if (!fields.ok() || !entry) return false;
  ++response_.events;
  const int64_t revision = entry->revisions().modified;
  // A shared watch repeats the store's last revision. No member reorders events.
  if (revision <= store_.revision() || revision < response_.last_revision) return true;
  ++response_.applied;
  response_.last_revision = revision;
  if (deleted) {
    store_.erase(revision, std::move(entry));
  } else {
    store_.put(revision, std::move(entry));
  }
  return true;
}

}  // namespace gatehouse::mirror
