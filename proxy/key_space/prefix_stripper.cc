#include "proxy/key_space/prefix_stripper.h"

#include <utility>

#include "common/codec/proto_fields.h"
#include "etcd/fields.h"
#include "proto/rpc.pb.h"

namespace gatehouse::key_space {
namespace {

// Lengthens the varint at the end of `out` without changing its value.
void widen_varint(std::string& out, size_t bytes) {
  for (; bytes > 0; --bytes) {
    out.back() = static_cast<char>(out.back() | 0x80);
    out += '\0';
  }
}

// Appends exactly `bytes`, which is at least the size of the key's field.
void append_padded_key(std::string& out, std::string_view key, size_t bytes) {
  using Pair = etcd::fields::KeyValue;
  size_t padding = bytes - codec::bytes_field_size(Pair::kKey, key.size());
  codec::append_tag(out, Pair::kKey, codec::WireType::kBytes);
  codec::append_varint(out, key.size());
  if (padding == 1) widen_varint(out, std::exchange(padding, 0));  // no field is that short
  out += key;
  while (padding > 0) {
    const size_t field_bytes = padding <= 6 ? padding : 5;  // never leaves a single byte
    codec::append_tag(out, Pair::kCreateRevision, codec::WireType::kVarint);
    codec::append_varint(out, 0);
    widen_varint(out, field_bytes - 2);
    padding -= field_bytes;
  }
}

}  // namespace

PrefixStripper::PrefixStripper(const KeySpace& keys, const google::protobuf::Descriptor& type,
                               size_t size)
    : keys_(keys),
      key_field_(mvccpb::KeyValue::descriptor()->FindFieldByNumber(etcd::fields::KeyValue::kKey)),
      walker_(type, size, *this),
      remaining_(size) {}

bool PrefixStripper::feed(std::string_view part, std::string& out) {
  const size_t before = out.size();
  out_ = &out;
  const bool valid = walker_.feed(part);
  remaining_ -= out.size() - before;
  return valid;
}

void PrefixStripper::on_number(Walker::Field, std::string_view encoded, uint64_t) {
  out_->append(encoded);
}

transcode::WireWalker::Content PrefixStripper::on_length(Walker::Field field,
                                                         std::string_view encoded, size_t length) {
  if (field == key_field_) {
    key_field_bytes_ = encoded.size() + length;
    return Walker::Content::kWhole;
  }
  out_->append(encoded);
  const bool message = field != nullptr && field->message_type() != nullptr;
  return message ? Walker::Content::kFields : Walker::Content::kChunks;
}

void PrefixStripper::on_bytes(std::string_view bytes, bool) {
  if (key_field_bytes_ == 0) {
    out_->append(bytes);
    return;
  }
  keys_.strip(key_.assign(bytes));
  append_padded_key(*out_, key_, std::exchange(key_field_bytes_, 0));
}

}  // namespace gatehouse::key_space
