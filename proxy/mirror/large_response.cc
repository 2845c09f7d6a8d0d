#include "proxy/mirror/large_response.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/codec/proto_fields.h"
#include "common/rpc/parts.h"
#include "etcd/fields.h"
#include "etcd/watch_frames.h"

namespace gatehouse::mirror {

LargeResponse::LargeResponse(std::shared_ptr<const Step> step, Options options)
    : step_(std::move(step)), options_(std::move(options)) {
  for (const Change& change : step_->changes) {
    const size_t size = encoded_size(change);
    if (size > 0) ++events_;
    bytes_ += size;
  }
  unsent_bytes_ = bytes_;
}

std::optional<etcd::EventView> LargeResponse::event_of(const Change& change) const {
  if (options_.shape.drops(change.deleted)) return {};
  if (!options_.range->view().contains(change.entry->key())) return {};
  etcd::EventView event{.deleted = change.deleted, .pair = change.entry->record()};
  if (options_.shape.prev_kv && change.previous) event.previous = change.previous->record();
  return event;
}

size_t LargeResponse::encoded_size(const Change& change) {
  const std::optional<etcd::EventView> event = event_of(change);
  return event ? slicer_.encoded_size(*event) : 0;
}

void LargeResponse::begin_message(std::string& out) {
  using Field = etcd::fields::WatchResponse;
  etcd::append_header(out, options_.header);
  codec::append_int64_field(out, Field::kWatchId, options_.watch_id);
  if (out.size() + unsent_bytes_ < options_.fragment_bytes) {
    remaining_ = unsent_bytes_;
    return;
  }
  const size_t head_bytes = out.size() + etcd::EventSlicer::kFragmentFieldBytes;
  for (size_t i = index_; remaining_ < unsent_bytes_; ++i) {
    const size_t size = encoded_size(step_->changes[i]);
    if (remaining_ > 0 && head_bytes + remaining_ + size >= options_.fragment_bytes) break;
    remaining_ += size;
  }
  codec::append_bool_field(out, Field::kFragment, remaining_ < unsent_bytes_);
}

LargeResponse::Part LargeResponse::next_part() {
  CHECK(!done());
  std::string out;
  out.reserve(rpc::kPartBytes);
  if (remaining_ == 0) begin_message(out);
  const size_t head_bytes = out.size();
  const size_t fill = std::min(head_bytes + remaining_, rpc::kPartBytes);
  while (out.size() < fill) {
    const std::optional<etcd::EventView> event = event_of(step_->changes[index_]);
    if (!event || slicer_.append(*event, out, fill)) ++index_;
  }
  remaining_ -= fill - head_bytes;
  unsent_bytes_ -= fill - head_bytes;
  return {std::move(out), remaining_};
}

}  // namespace gatehouse::mirror
