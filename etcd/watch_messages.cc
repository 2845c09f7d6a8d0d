#include "etcd/watch_messages.h"

#include "common/codec/proto_fields.h"
#include "etcd/fields.h"
#include "etcd/response_header.h"

namespace gatehouse::etcd {

std::string encode_cancel(int64_t watch_id) {
  std::string body;
  codec::append_int64_field(body, fields::WatchCancelRequest::kWatchId, watch_id);
  std::string request;
  codec::append_bytes_field(request, fields::WatchRequest::kCancelRequest, body);
  return request;
}

std::string encode_progress() {
  std::string request;
  codec::append_bytes_field(request, fields::WatchRequest::kProgressRequest, "");
  return request;
}

WatchResponseHead parse_watch_response(std::string_view bytes) {
  using Field = fields::WatchResponse;
  WatchResponseHead head;
  head.revision = header_revision(bytes);
  codec::ProtoFields fields(bytes);
  while (fields.next()) {
    if (fields.number() == Field::kWatchId) head.watch_id = fields.int64();
    if (fields.number() == Field::kCreated) head.created = fields.boolean();
    if (fields.number() == Field::kCanceled) head.canceled = fields.boolean();
    if (fields.number() == Field::kCancelReason) head.cancel_reason = fields.bytes();
    if (fields.number() == Field::kFragment) head.fragment = fields.boolean();
    if (fields.number() != Field::kEvents) continue;
    head.events = true;
    break;  // they are last
  }
  return head;
}

}  // namespace gatehouse::etcd
