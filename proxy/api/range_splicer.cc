#include "proxy/api/range_splicer.h"

#include "common/codec/crc32c.h"
#include "common/codec/proto_fields.h"
#include "etcd/fields.h"

namespace gatehouse::proxy::api {

void RangeSplicer::Prefix::take_header(std::string_view& part) {
  if (header) return;
  header.emplace();
  codec::ProtoFields first(part);
  if (!first.next() || first.number() != etcd::fields::RangeResponse::kHeader ||
      !first.is_bytes()) {
    return;
  }
  header = etcd::parse_header(first.bytes());
  part.remove_prefix(static_cast<size_t>(first.bytes().data() - part.data()) +
                     first.bytes().size());
}

void RangeSplicer::Prefix::append(std::string_view part) {
  bytes += part.size();
  checksum = codec::crc32c(part, checksum);
}

void RangeSplicer::on_sent(std::string_view part, size_t remaining) {
  sent_.take_header(part);
  sent_.append(part);
  unsent_bytes_ = remaining;
}

std::optional<std::string> RangeSplicer::restart(std::string_view request) {
  using Request = etcd::fields::RangeRequest;
  int64_t revision = 0;
  codec::ProtoFields fields(request);
  while (fields.next()) {
    if (fields.number() == Request::kRevision && fields.is_varint()) revision = fields.int64();
  }
  if (!fields.ok() || !sent_.header || sent_.header->revision <= 0) return std::nullopt;
  skipped_ = Prefix();
  // Of a field that occurs twice, the last value counts.
  std::string pinned(request);
  if (revision <= 0) codec::append_int64_field(pinned, Request::kRevision, sent_.header->revision);
  // A member that is behind would refuse a serializable read of that revision.
  codec::append_tag(pinned, Request::kSerializable, codec::WireType::kVarint);
  codec::append_varint(pinned, 0);
  return pinned;
}

bool RangeSplicer::skip_sent(std::string_view& part, size_t remaining) {
  if (!skipped_) return true;
  skipped_->take_header(part);
  if (skipped_->header->cluster_id != sent_.header->cluster_id) return false;
  if (skipped_->bytes + part.size() + remaining != sent_.bytes + unsent_bytes_) return false;
  const std::string_view known = part.substr(0, sent_.bytes - skipped_->bytes);
  skipped_->append(known);
  part.remove_prefix(known.size());
  if (skipped_->bytes < sent_.bytes) return true;
  if (skipped_->checksum != sent_.checksum) return false;
  skipped_.reset();
  return true;
}

}  // namespace gatehouse::proxy::api
