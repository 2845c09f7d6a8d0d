#include "etcd/transcode/wire_walker.h"

#include <google/protobuf/descriptor.h>

#include <algorithm>

#include "common/codec/proto_fields.h"
#include "proto/rpc.pb.h"

namespace gatehouse::transcode {
namespace {

using codec::VarintParse;
using codec::WireType;
using google::protobuf::FieldDescriptor;

constexpr size_t kMaxWireDepth = 256;

// A tag, and the number or length after it.
struct FieldHead {
  int number = 0;
  WireType type = WireType::kVarint;
  uint64_t value = 0;
};

// kTooLarge stands for anything malformed.
VarintParse take_field_head(std::string_view& in, FieldHead& head) {
  uint64_t tag = 0;
  const VarintParse parsed = codec::take_varint(in, tag);
  if (parsed != VarintParse::kOk) return parsed;
  if (tag > UINT32_MAX || tag >> 3 == 0) return VarintParse::kTooLarge;
  head.number = static_cast<int>(tag >> 3);
  head.type = static_cast<WireType>(tag & 7);
  switch (head.type) {
    case WireType::kVarint:
    case WireType::kBytes:
      return codec::take_varint(in, head.value);
    case WireType::kFixed32:
    case WireType::kFixed64: {  // etcd has none, so the value is not decoded
      const size_t width = head.type == WireType::kFixed32 ? 4 : 8;
      if (in.size() < width) return VarintParse::kTruncated;
      in.remove_prefix(width);
      return VarintParse::kOk;
    }
  }
  return VarintParse::kTooLarge;
}

WireWalker::Field find_wire_field(const google::protobuf::Descriptor& type, const FieldHead& head) {
  // Most fields are declared in the order of their numbers.
  WireWalker::Field field =
      head.number <= type.field_count() ? type.field(head.number - 1) : nullptr;
  if (field == nullptr || field->number() != head.number)
    field = type.FindFieldByNumber(head.number);
  if (field == nullptr) return nullptr;
  const bool delimited = field->cpp_type() == FieldDescriptor::CPPTYPE_STRING ||
                         field->cpp_type() == FieldDescriptor::CPPTYPE_MESSAGE;
  return head.type == (delimited ? WireType::kBytes : WireType::kVarint) ? field : nullptr;
}

}  // namespace

const google::protobuf::Descriptor* streamed_response_type(std::string_view path) {
  if (path == "/etcdserverpb.KV/Range") return etcdserverpb::RangeResponse::descriptor();
  if (path == "/etcdserverpb.KV/Txn") return etcdserverpb::TxnResponse::descriptor();
  if (path == "/etcdserverpb.KV/Put") return etcdserverpb::PutResponse::descriptor();
  if (path == "/etcdserverpb.KV/DeleteRange")
    return etcdserverpb::DeleteRangeResponse::descriptor();
  return nullptr;
}

WireWalker::WireWalker(const google::protobuf::Descriptor& type, size_t size, Visitor& visitor)
    : visitor_(visitor), levels_{{&type, size}} {}

// Flattened: it runs for every field of every key in a list.
[[gnu::flatten]] bool WireWalker::feed(std::string_view part) {
  while (!part.empty()) {
    if (content_left_ > 0) {
      read_content(part);
    } else if (!read_field(part)) {
      return false;
    }
    while (position_ == levels_.back().end && levels_.size() > 1) {
      levels_.pop_back();
      visitor_.on_message_end();
    }
  }
  return true;
}

bool WireWalker::read_field(std::string_view& part) {
  const size_t carried = pending_.size();
  std::string_view encoded = part.substr(0, 2 * codec::kMaxVarintBytes);
  if (carried > 0) encoded = pending_.append(encoded);
  const size_t room = levels_.back().end - position_;
  std::string_view rest = encoded;
  FieldHead head;
  const VarintParse parsed = take_field_head(rest, head);
  if (parsed == VarintParse::kTruncated) {
    if (carried == 0) pending_.assign(encoded);
    part.remove_prefix(encoded.size() - carried);
    return pending_.size() < room;
  }
  encoded.remove_suffix(rest.size());
  if (parsed != VarintParse::kOk || encoded.size() > room) return false;
  const bool delimited = head.type == WireType::kBytes;
  if (delimited && (head.value > room - encoded.size() || levels_.size() > kMaxWireDepth)) {
    return false;
  }
  part.remove_prefix(encoded.size() - carried);
  position_ += encoded.size();

  Field field = find_wire_field(*levels_.back().type, head);
  if (delimited) {
    content_ = visitor_.on_length(field, encoded, head.value);
    if (content_ == Content::kFields) {
      levels_.push_back({field->message_type(), position_ + head.value});
    } else if (head.value == 0) {
      visitor_.on_bytes({}, /*last=*/true);
    } else {
      content_left_ = head.value;
    }
  } else {
    visitor_.on_number(field, encoded, head.value);
  }
  pending_.clear();
  return true;
}

void WireWalker::read_content(std::string_view& part) {
  std::string_view bytes = part.substr(0, content_left_ - pending_.size());
  part.remove_prefix(bytes.size());
  if (content_ == Content::kWhole && bytes.size() < content_left_) {
    bytes = pending_.append(bytes);
    if (bytes.size() < content_left_) return;
  }
  position_ += bytes.size();
  content_left_ -= bytes.size();
  visitor_.on_bytes(bytes, content_left_ == 0);
  pending_.clear();
}

}  // namespace gatehouse::transcode
