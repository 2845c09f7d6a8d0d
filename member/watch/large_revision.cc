#include "member/watch/large_revision.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/base/client_memory.h"
#include "common/codec/proto_fields.h"
#include "etcd/fields.h"
#include "etcd/key_value.h"
#include "etcd/watch_frames.h"
#include "member/backend/cache_only.h"
#include "member/watch/event.h"

namespace gatehouse::watch {
namespace {

constexpr size_t kRowsPerStep = 2048;
// Each part verifies the whole event that it starts in, so parts are larger than those of a list.
constexpr size_t kEventPartBytes = size_t{128} * 1024 - 1;

}  // namespace

LargeRevision::LargeRevision(const WatchGroupOptions& options, const Watcher& watcher,
                             const etcd::ResponseHeader& header, int64_t first_sub,
                             int64_t last_sub, std::shared_ptr<const mvcc::View> view)
    : range_(watcher.range),
      shape_(watcher.shape),
      fragment_bytes_(watcher.fragment ? options.fragment_bytes : SIZE_MAX),
      metrics_(options.metrics),
      revision_(header.revision),
      last_sub_(last_sub),
      view_(std::move(view)),
      measured_sub_(first_sub),
      sent_sub_(first_sub) {
  etcd::append_header(head_, header);
  codec::append_int64_field(head_, etcd::fields::WatchResponse::kWatchId, watcher.id);
}

bool LargeRevision::refresh(const std::shared_ptr<const mvcc::View>& view) {
  // Even a compaction at this revision removes previous values, and rows of keys written twice.
  if (view->compacted() >= revision_) return false;
  view_ = view;
  return true;
}

template <typename Visit>
Status LargeRevision::scan(int64_t& sub, const Visit& visit, bool may_wait) {
  backend::CacheOnly scope(!may_wait);
  Status status;
  size_t rows = 0;
  size_t bytes = 0;
  std::string tombstone;
  std::vector<mvcc::Item> items;
  const auto take = [&](const mvcc::View::Row& row) {
    if (++rows > kRowsPerStep || bytes > WatchGroup::kScanBytes) return false;
    bytes += row.record.size();
    const RecordParts parts = parse_record(row.record);
    if (shape_.drops(row.tombstone) || !range_->view().contains(parts.key)) return true;
    etcd::EventView event{.deleted = row.tombstone, .pair = row.record};
    if (row.tombstone) {
      tombstone.clear();
      etcd::append_key_value(tombstone, {.key = parts.key, .modified = revision_});
      event.pair = tombstone;
    }
    if (shape_.prev_kv && parts.created != revision_) {
      const Result<std::string_view> found = previous_record(*view_, parts.key, revision_, items);
      if (!found.ok()) {
        status = found.status();
        return false;
      }
      event.previous = *found;
      bytes += found->size();
    }
    return visit(event);
  };
  bool stopped = false;
  const bool intact =
      view_->history_from({revision_, sub}, revision_, [&](const mvcc::View::Row& row) {
        if (row.revision.sub > last_sub_) return false;
        stopped = !take(row);
        sub = row.revision.sub + (stopped ? 0 : 1);
        return !stopped;
      });
  missed_ = scope.missed();
  if (missed_) return {};
  if (!stopped) sub = last_sub_ + 1;
  return intact ? status : backend::damage_error("the next events of this watch cannot be read");
}

std::function<void()> LargeRevision::loader() const {
  return [copy = *this, sub = remaining_ > 0 ? sent_sub_ : measured_sub_]() mutable {
    const auto skip = [](const etcd::EventView&) { return true; };
    static_cast<void>(copy.scan(sub, skip, /*may_wait=*/true));  // the next step reports damage
  };
}

Status LargeRevision::step(WatchSink& sink) {
  if (remaining_ == 0) GATEHOUSE_RETURN_IF_ERROR(measure());
  return remaining_ > 0 ? send_part(sink) : Status();
}

Status LargeRevision::measure() {
  const size_t head_bytes = head_.size() + etcd::EventSlicer::kFragmentFieldBytes;
  bool full = false;
  const auto add = [&](const etcd::EventView& event) {
    const size_t size = slicer_.encoded_size(event);
    full = measured_bytes_ > 0 && head_bytes + measured_bytes_ + size >= fragment_bytes_;
    if (!full) measured_bytes_ += size;
    return !full;
  };
  GATEHOUSE_RETURN_IF_ERROR(scan(measured_sub_, add));
  if (head_bytes + measured_bytes_ > UINT32_MAX) {
    return resource_exhausted("grpc: message too large: the events of revision " +
                              std::to_string(revision_) + " exceed 4 GiB; watch with fragment");
  }
  if (full || measured_sub_ > last_sub_) remaining_ = measured_bytes_;
  return {};
}

Status LargeRevision::send_part(WatchSink& sink) {
  const bool first = std::exchange(measured_bytes_, 0) > 0;
  std::string part;
  if (first) {
    part = head_;
    codec::append_bool_field(part, etcd::fields::WatchResponse::kFragment,
                             measured_sub_ <= last_sub_);
  }
  const size_t total = part.size() + remaining_;
  const size_t fill = std::min(total, kEventPartBytes / (client_memory::over_budget() ? 4 : 1));
  part.reserve(fill);
  uint64_t events = 0;
  const auto copy = [&](const etcd::EventView& event) {
    if (!slicer_.append(event, part, fill)) return false;
    ++events;
    return true;
  };
  GATEHOUSE_RETURN_IF_ERROR(scan(sent_sub_, copy));
  remaining_ = total - part.size();
  if (remaining_ > 0 && sent_sub_ >= measured_sub_) {
    return internal_error("gatehouse: the response changed while it was being sent");
  }
  if (metrics_ != nullptr) metrics_->events.add(events);
  if (first && remaining_ == 0) {
    sink.send(part);
  } else if (!part.empty()) {
    sink.send_part(std::move(part), remaining_);
  }
  return {};
}

}  // namespace gatehouse::watch
