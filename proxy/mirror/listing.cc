#include "proxy/mirror/listing.h"

#include <algorithm>
#include <utility>

#include "common/codec/proto_fields.h"
#include "etcd/client/methods.h"
#include "etcd/fields.h"
#include "etcd/response_header.h"
#include "proxy/mirror/reader.h"
#include "proxy/mirror/revision_check.h"

namespace gatehouse::mirror {

using etcd::fields::RangeRequest;
using etcd::fields::RangeResponse;

Listing::Listing(KeyRange range, upstream::Upstream& upstream, Caller caller, Owner& owner,
                 int64_t revision)
    : range_(range),
      upstream_(upstream),
      caller_(std::move(caller)),
      owner_(owner),
      asked_ms_(upstream.executor().now_ms()),
      next_key_(range.key),
      revision_(revision) {
  ask_page();
}

void Listing::ask_page() {
  std::string request;
  codec::append_bytes_field(request, RangeRequest::kKey, next_key_);
  if (!range_.point()) codec::append_bytes_field(request, RangeRequest::kRangeEnd, range_.end);
  codec::append_int64_field(request, RangeRequest::kLimit, page_);
  codec::append_int64_field(request, RangeRequest::kRevision, revision_);
  rpc::CallOptions options;
  options.deadline_ms = upstream_.executor().now_ms() + kPageTimeoutMs;
  if (page_ > 1) options.max_receive_bytes = kMaxPageBytes;
  call_ = caller_.call(
      upstream_, client::kRange.path, std::move(options), request,
      [this](const rpc::CallResult& result, std::string_view response) {
        if (!result.status.ok()) return on_error(result.status);
        on_response(response);
      },
      connection_);
}

void Listing::on_error(const Status& status) {
  if (status.code() != StatusCode::kResourceExhausted || page_ == 1) {
    return owner_.on_list_failed(status);
  }
  // Steeply, because etcd builds each page that is refused.
  page_ = std::max<int64_t>(page_ / 32, 1);
  ask_page();
}

void Listing::on_response(std::string_view response) {
  std::string_view header;
  bool more = false;
  int64_t count = 0;
  int64_t here = 0;
  std::string_view last_key;
  codec::ProtoFields fields(response);
  while (fields.next()) {
    if (fields.number() == RangeResponse::kHeader) header = fields.bytes();
    if (fields.number() == RangeResponse::kMore) more = fields.boolean();
    if (fields.number() == RangeResponse::kCount) count = fields.int64();
    if (fields.number() != RangeResponse::kKvs) continue;
    ++here;
    EntryRef entry = EntryRef::parse(fields.bytes());
    if (!entry)
      return owner_.on_list_failed(
          internal_error("the response contains a malformed key-value pair"));
    last_key = entry->key();
    keys_.put(std::move(entry));
  }
  const int64_t revision = etcd::header_revision(response);
  if (!fields.ok() || revision == 0 || (more && last_key.empty())) {
    return owner_.on_list_failed(internal_error("the response is not a valid RangeResponse"));
  }
  if (revision_ == 0) revision_ = revision;
  if (connection_ == upstream::kAnyConnection) connection_ = upstream_.last_connection();
  bytes_ += response.size();
  const size_t to_come = more && count > here ? response.size() / here * (count - here) : 0;
  if (!owner_.on_page(header, bytes_, to_come)) return;
  if (!more) return owner_.on_listed(std::exchange(keys_, Tree()), revision_, asked_ms_);
  next_key_.assign(last_key);
  next_key_ += '\0';
  // As many keys as make a page of the right size, going by this one.
  if (response.size() < kPageBytes / 2) page_ = std::min<int64_t>(page_ * 2, 20'000);
  if (response.size() > kPageBytes) page_ = std::max<int64_t>(page_ / 2, 1);
  ask_page();
}

}  // namespace gatehouse::mirror
