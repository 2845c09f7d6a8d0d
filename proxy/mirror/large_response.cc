#include "proxy/mirror/large_response.h"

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

std::array<std::string_view, 4> LargeResponse::encode(const Change& change) {
  if (options_.shape.drops(change.deleted)) return {};
  if (!options_.range->view().contains(change.entry->key())) return {};
  etcd::EventView event{.deleted = change.deleted, .pair = change.entry->record()};
  if (options_.shape.prev_kv && change.previous) event.previous = change.previous->record();
  tags_.clear();
  etcd::append_pair_prefix(tags_, event);
  const size_t before_pair = tags_.size();
  etcd::append_previous_prefix(tags_, event);
  const std::string_view tags = tags_;
  return {tags.substr(0, before_pair), event.pair, tags.substr(before_pair), event.previous};
}

size_t LargeResponse::encoded_size(const Change& change) {
  size_t size = 0;
  for (const std::string_view slice : encode(change)) size += slice.size();
  return size;
}

void LargeResponse::begin_message(std::string& out) {
  using Field = etcd::fields::WatchResponse;
  etcd::append_header(out, options_.header);
  codec::append_int64_field(out, Field::kWatchId, options_.watch_id);
  if (out.size() + unsent_bytes_ < options_.fragment_bytes) {
    remaining_ = unsent_bytes_;
    return;
  }
  const size_t head_bytes = out.size() + 2;  // with the fragment field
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
  while (remaining_ > 0 && out.size() < rpc::kPartBytes) {
    size_t end = 0;  // of the slice, in the event
    for (const std::string_view slice : encode(step_->changes[index_])) {
      end += slice.size();
      if (offset_ >= end || out.size() == rpc::kPartBytes) continue;
      const std::string_view taken =
          slice.substr(slice.size() - (end - offset_), rpc::kPartBytes - out.size());
      out += taken;
      offset_ += taken.size();
      remaining_ -= taken.size();
      unsent_bytes_ -= taken.size();
    }
    if (offset_ < end) break;
    ++index_;
    offset_ = 0;
  }
  return {std::move(out), remaining_};
}

}  // namespace gatehouse::mirror
