#include "etcd/client/pager.h"

#include <algorithm>

#include "common/codec/proto_fields.h"
#include "etcd/fields.h"
#include "etcd/response_header.h"

namespace gatehouse::client {

std::string Pager::request() const {
  using Field = etcd::fields::RangeRequest;
  std::string request;
  codec::append_bytes_field(request, Field::kKey, next_key_);
  if (!end_.empty()) codec::append_bytes_field(request, Field::kRangeEnd, end_);
  codec::append_int64_field(request, Field::kLimit, limit_);
  codec::append_int64_field(request, Field::kRevision, revision_);
  codec::append_bool_field(request, Field::kSerializable, serializable_);
  return request;
}

bool Pager::shrink(const Status& error) {
  if (error.code() != StatusCode::kResourceExhausted || limit_ == 1) return false;
  // Steeply, because etcd builds each page that is refused.
  limit_ = std::max<int64_t>(limit_ / 32, 1);
  return true;
}

Result<Pager::Page> Pager::read(std::string_view response, const OnPair& on_pair) {
  using Field = etcd::fields::RangeResponse;
  constexpr int64_t kMaxLimit = 20'000;
  Page page;
  bool more = false;
  int64_t count = 0;
  int64_t here = 0;
  std::string_view last_key;
  codec::ProtoFields fields(response);
  while (fields.next()) {
    if (fields.number() == Field::kHeader) page.header = fields.bytes();
    if (fields.number() == Field::kMore) more = fields.boolean();
    if (fields.number() == Field::kCount) count = fields.int64();
    if (fields.number() != Field::kKvs) continue;
    etcd::KeyValue pair;
    if (!etcd::parse_key_value(fields.bytes(), pair) || pair.key.empty()) {
      return internal_error("the response contains a malformed key-value pair");
    }
    ++here;
    last_key = pair.key;
    on_pair(pair, fields.bytes());
  }
  const int64_t revision = etcd::parse_header(page.header).revision;
  if (!fields.ok() || revision == 0 || (more && last_key.empty())) {
    return internal_error("the response is not a valid RangeResponse");
  }
  if (revision_ == 0) revision_ = revision;
  done_ = !more;
  if (more && here > 0 && count > here)
    page.bytes_to_come = (response.size() - page.header.size()) / here * (count - here);
  next_key_.assign(last_key).push_back('\0');
  if (response.size() < kPageBytes / 2) limit_ = std::min(limit_ * 2, kMaxLimit);
  if (response.size() > kPageBytes) limit_ = std::max<int64_t>(limit_ / 2, 1);
  keys_ += here;
  if (small_) limit_ = std::min(limit_, 1 + keys_ / 2);
  return page;
}

}  // namespace gatehouse::client
