#include "proxy/api/watch_wire.h"

#include "common/codec/proto_fields.h"
#include "etcd/fields.h"
#include "etcd/key_value.h"
#include "etcd/response_header.h"
#include "etcd/watch_frames.h"

namespace gatehouse::proxy::api {

namespace {

using codec::ProtoFields;
using codec::WireType;
using CreateField = etcd::fields::WatchCreateRequest;
using RequestField = etcd::fields::WatchRequest;
using ResponseField = etcd::fields::WatchResponse;

void append_as_it_is(const ProtoFields& field, std::string& out) {
  if (field.is_bytes()) {
    codec::append_bytes_field(out, field.number(), field.bytes());
  } else if (field.is_varint()) {
    codec::append_tag(out, field.number(), WireType::kVarint);
    codec::append_varint(out, field.uint64());
  }
}

void set_filter(uint64_t filter, etcd::WatchShape& shape) {
  if (filter == 0) shape.no_put = true;
  if (filter == 1) shape.no_delete = true;
}

// With another id, and without the field `dropped`.
std::string rewritten(std::string_view response, int64_t watch_id, uint32_t dropped = 0) {
  std::string out;
  out.reserve(response.size() + 10);
  bool written = false;
  ProtoFields fields(response);
  while (fields.next()) {
    if (fields.number() > ResponseField::kHeader && !written) {
      codec::append_int64_field(out, ResponseField::kWatchId, watch_id);
      written = true;
    }
    if (fields.number() != ResponseField::kWatchId && fields.number() != dropped)
      append_as_it_is(fields, out);
  }
  if (!written) codec::append_int64_field(out, ResponseField::kWatchId, watch_id);
  return out;
}

bool parse_create(std::string_view bytes, WatchCreate& out) {
  out.bytes.assign(bytes);
  ProtoFields fields(bytes);
  while (fields.next()) {
    switch (fields.number()) {
      case CreateField::kKey:
        out.key.assign(fields.bytes());
        break;
      case CreateField::kRangeEnd:
        out.range_end.assign(fields.bytes());
        break;
      case CreateField::kStartRevision:
        out.start = fields.int64();
        break;
      case CreateField::kProgressNotify:
        out.progress_notify = fields.boolean();
        break;
      case CreateField::kFilters:
        if (fields.is_varint()) {
          set_filter(fields.uint64(), out.shape);
        } else {
          std::string_view packed = fields.bytes();
          uint64_t filter = 0;
          while (!packed.empty()) {
            if (codec::take_varint(packed, filter) != codec::VarintParse::kOk) return false;
            set_filter(filter, out.shape);
          }
        }
        break;
      case CreateField::kPrevKv:
        out.shape.prev_kv = fields.boolean();
        break;
      case CreateField::kWatchId:
        out.watch_id = fields.int64();
        break;
      case CreateField::kFragment:
        out.fragment = fields.boolean();
        break;
      default:
        break;
    }
  }
  if (out.key.empty()) out.key.assign(1, '\0');
  return fields.ok();
}

}  // namespace

std::optional<WatchRequest> parse_watch_request(std::string_view bytes) {
  WatchRequest request;
  ProtoFields fields(bytes);
  while (fields.next()) {
    if (!fields.is_bytes()) continue;
    if (fields.number() == RequestField::kCreateRequest) {
      request.kind = WatchRequest::Kind::kCreate;
      request.create = WatchCreate();
      if (!parse_create(fields.bytes(), request.create)) return std::nullopt;
    } else if (fields.number() == RequestField::kCancelRequest) {
      request.kind = WatchRequest::Kind::kCancel;
      ProtoFields cancel(fields.bytes());
      while (cancel.next()) {
        if (cancel.number() == etcd::fields::WatchCancelRequest::kWatchId)
          request.cancel_id = cancel.int64();
      }
      if (!cancel.ok()) return std::nullopt;
    } else if (fields.number() == RequestField::kProgressRequest) {
      request.kind = WatchRequest::Kind::kProgress;
    }
  }
  if (!fields.ok()) return std::nullopt;
  return request;
}

std::string encode_create(const WatchCreate& create, int64_t watch_id, int64_t start) {
  std::string body;
  ProtoFields fields(create.bytes);
  while (fields.next()) {
    const uint32_t number = fields.number();
    if (number != CreateField::kStartRevision && number != CreateField::kProgressNotify &&
        number != CreateField::kWatchId)
      append_as_it_is(fields, body);
  }
  codec::append_int64_field(body, CreateField::kStartRevision, start);
  codec::append_bool_field(body, CreateField::kProgressNotify, true);
  codec::append_int64_field(body, CreateField::kWatchId, watch_id);
  std::string request;
  codec::append_bytes_field(request, RequestField::kCreateRequest, body);
  return request;
}

std::string with_watch_id(std::string_view response, int64_t watch_id) {
  return rewritten(response, watch_id);
}

std::string as_end_of(std::string_view response, int64_t watch_id) {
  return rewritten(response, watch_id, /*dropped=*/ResponseField::kCreated);
}

std::string as_history_change(std::string_view response, int64_t watch_id) {
  etcd::ResponseHeader header;
  ProtoFields fields(response);
  while (fields.next()) {
    if (fields.number() == ResponseField::kHeader) header = etcd::parse_header(fields.bytes());
  }
  return etcd::encode_control(header, {.watch_id = watch_id,
                                       .canceled = true,
                                       .compact_revision = header.revision + 1,
                                       .reason = kAnotherCluster});
}

int64_t visit_events(std::string_view response,
                     const std::function<void(std::string_view key, int64_t revision)>& visit) {
  bool fragment = false;
  int64_t next = 0;
  for (ProtoFields fields(response); fields.next();) {
    if (fields.number() == ResponseField::kFragment) fragment = fields.boolean();
    if (fields.number() != ResponseField::kEvents) continue;
    for (ProtoFields event(fields.bytes()); event.next();) {
      etcd::KeyValue pair;
      if (event.number() != etcd::fields::Event::kKv) continue;
      if (!etcd::parse_key_value(event.bytes(), pair)) continue;
      visit(pair.key, pair.modified);
      next = pair.modified + 1;
    }
  }
  return fragment ? 0 : next;
}

}  // namespace gatehouse::proxy::api
