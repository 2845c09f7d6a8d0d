#include "member/transport/message_codec.h"

#include <memory>
#include <utility>

#include "common/codec/proto_fields.h"
#include "common/codec/varint.h"
#include "etcd/fields.h"
#include "member/raft/wire.h"

namespace gatehouse::transport {
namespace {

using codec::append_varint;
using codec::varint_size;
using etcd::fields::Entry;
using etcd::fields::Message;

// Tags as they stand on the wire: field number and wire type in one byte.
constexpr char kVarint = 0;
constexpr char kBytes = 2;
constexpr char tag(uint32_t field, char wire_type) {
  return static_cast<char>(field << 3 | wire_type);
}

void append_field(std::string& out, uint32_t field, uint64_t value) {
  out += tag(field, kVarint);
  append_varint(out, value);
}

void append_length(std::string& out, uint32_t field, size_t bytes) {
  out += tag(field, kBytes);
  append_varint(out, bytes);
}

size_t with_length(size_t bytes) { return 1 + varint_size(bytes) + bytes; }

std::string encode_snapshot(const raft::Message& message) {
  return message.snapshot == nullptr ? std::string()
                                     : raft::to_proto(*message.snapshot).SerializeAsString();
}

size_t size_of(const raft::Message& m, size_t snapshot_bytes) {
  // The tags of the ten scalars that are always there, and one byte for `reject` and for `vote`.
  size_t size = 10 + 2 + varint_size(static_cast<uint64_t>(m.type)) + varint_size(m.to) +
                varint_size(m.from) + varint_size(m.term) + varint_size(m.log_term) +
                varint_size(m.index) + varint_size(m.commit) + varint_size(m.reject_hint);
  for (const raft::Entry& entry : m.entries) size += with_length(raft::encoded_size(entry));
  if (m.snapshot != nullptr) size += with_length(snapshot_bytes);
  if (!m.context.empty()) size += with_length(m.context.size());
  return size;
}

Status broken(const char* what) {
  return invalid_argument(std::string("raft message: ") + what);
}

bool travels(uint64_t type) {
  return (type >= 2 && type <= 9) || (type >= 13 && type <= 18);
}

}  // namespace

void append_entry(std::string& out, const raft::Entry& entry) {
  append_field(out, Entry::kType, static_cast<uint64_t>(entry.type));
  append_field(out, Entry::kTerm, entry.term);
  append_field(out, Entry::kIndex, entry.index);
  if (entry.data.present()) {
    append_length(out, Entry::kData, entry.data.size());
    out.append(entry.data.view());
  }
}

void append_message(std::string& out, const raft::Message& m) {
  const std::string snapshot = encode_snapshot(m);
  out.reserve(out.size() + size_of(m, snapshot.size()));
  append_field(out, Message::kType, static_cast<uint64_t>(m.type));
  append_field(out, Message::kTo, m.to);
  append_field(out, Message::kFrom, m.from);
  append_field(out, Message::kTerm, m.term);
  append_field(out, Message::kLogTerm, m.log_term);
  append_field(out, Message::kIndex, m.index);
  for (const raft::Entry& entry : m.entries) {
    append_length(out, Message::kEntries, raft::encoded_size(entry));
    append_entry(out, entry);
  }
  append_field(out, Message::kCommit, m.commit);
  if (m.snapshot != nullptr) {
    append_length(out, Message::kSnapshot, snapshot.size());
    out.append(snapshot);
  }
  append_field(out, Message::kReject, m.reject ? 1 : 0);
  append_field(out, Message::kRejectHint, m.reject_hint);
  if (!m.context.empty()) {
    append_length(out, Message::kContext, m.context.size());
    out.append(m.context);
  }
  append_field(out, Message::kVote, 0);
}

Result<raft::Entry> decode_entry(std::string_view bytes) {
  raft::Entry entry;
  codec::ProtoFields fields(bytes);
  while (fields.next()) {
    switch (fields.number()) {
      case Entry::kType:
        // An enum of proto2 cannot hold a number it does not know.
        if (fields.is_varint() && fields.uint64() <= 2) {
          entry.type = static_cast<raft::EntryType>(fields.uint64());
        } else if (fields.is_varint() && fields.uint64() > INT32_MAX) {
          return broken("an entry type out of range");
        }
        break;
      case Entry::kTerm:
        if (fields.is_varint()) entry.term = fields.uint64();
        break;
      case Entry::kIndex:
        if (fields.is_varint()) entry.index = fields.uint64();
        break;
      case Entry::kData:
        if (fields.is_bytes()) entry.data = raft::Payload(fields.bytes());
        break;
      default:
        break;
    }
  }
  if (!fields.ok()) return broken("invalid protobuf encoding");
  return entry;
}

Result<raft::Message> decode_message(std::string_view bytes) {
  raft::Message message;
  uint64_t type = 0;
  std::unique_ptr<raftpb::Snapshot> snapshot;
  codec::ProtoFields fields(bytes);
  while (fields.next()) {
    uint64_t* number = nullptr;
    switch (fields.number()) {
      case Message::kType:
        if (!fields.is_varint()) break;
        if (fields.uint64() > INT32_MAX) return broken("a type out of range");
        if (fields.uint64() <= raftpb::MessageType_MAX) type = fields.uint64();
        break;
      case Message::kTo:
        number = &message.to;
        break;
      case Message::kFrom:
        number = &message.from;
        break;
      case Message::kTerm:
        number = &message.term;
        break;
      case Message::kLogTerm:
        number = &message.log_term;
        break;
      case Message::kIndex:
        number = &message.index;
        break;
      case Message::kEntries: {
        if (!fields.is_bytes()) break;
        Result<raft::Entry> entry = decode_entry(fields.bytes());
        if (!entry.ok()) return entry.status();
        message.entries.push_back(*std::move(entry));
        break;
      }
      case Message::kCommit:
        number = &message.commit;
        break;
      case Message::kSnapshot:
        if (!fields.is_bytes()) break;
        if (snapshot == nullptr) snapshot = std::make_unique<raftpb::Snapshot>();
        if (!snapshot->MergeFromString(std::string(fields.bytes()))) {
          return broken("a snapshot that cannot be read");
        }
        break;
      case Message::kReject:
        if (fields.is_varint()) message.reject = fields.uint64() != 0;
        break;
      case Message::kRejectHint:
        number = &message.reject_hint;
        break;
      case Message::kContext:
        if (fields.is_bytes()) message.context = fields.bytes();
        break;
      case Message::kResponses:
        // Only between a member and its own disk; refused, so that nothing nests.
        return broken("responses, which never leave a process");
      default:
        break;
    }
    if (number != nullptr && fields.is_varint()) *number = fields.uint64();
  }
  if (!fields.ok()) return broken("invalid protobuf encoding");
  if (!travels(type)) return broken("type does not travel between members");
  message.type = static_cast<raft::MessageType>(type);
  // Members up to 3.5 write an empty snapshot into every message.
  if (snapshot != nullptr && snapshot->metadata().index() != 0) {
    message.snapshot = std::make_shared<const raft::Snapshot>(raft::from_proto(*snapshot));
  }
  return message;
}

}  // namespace gatehouse::transport
