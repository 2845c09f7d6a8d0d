#include "proxy/services/watch_scanner.h"

#include "proto/rpc.pb.h"

namespace gatehouse::services {

WatchScanner::WatchScanner(size_t size)
    : events_field_(etcdserverpb::WatchResponse::descriptor()->FindFieldByName("events")),
      pair_field_(mvccpb::Event::descriptor()->FindFieldByName("kv")),
      revision_field_(mvccpb::KeyValue::descriptor()->FindFieldByName("mod_revision")),
      walker_(*etcdserverpb::WatchResponse::descriptor(), size, *this) {}

void WatchScanner::on_number(Walker::Field field, std::string_view encoded, uint64_t value) {
  if (!in_events_) head_bytes_ += encoded.size();
  if (field == revision_field_) revision_ = static_cast<int64_t>(value);
}

transcode::WireWalker::Content WatchScanner::on_length(Walker::Field field,
                                                       std::string_view encoded, size_t length) {
  if (field == events_field_) in_events_ = true;
  if (!in_events_) head_bytes_ += encoded.size() + length;
  return field == events_field_ || field == pair_field_ ? Walker::Content::kFields
                                                        : Walker::Content::kChunks;
}

}  // namespace gatehouse::services
