// Watch responses, written without protobuf's objects: an event is encoded once for all watchers
// that want it in the same shape, and a response is a few bytes in front of such events.
//
// Pure; any thread.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "etcd/response_header.h"

namespace gatehouse::etcd {

// On frames that speak for no watcher: refusals, manual progress.
inline constexpr int64_t kNoWatchId = -1;

inline constexpr std::string_view kNoMemoryForWatcher =
    "gatehouse: too many watchers for this server's memory; cancel some or add memory";

// A frame without events: created, cancelled, progress.
struct ControlFrame {
  int64_t watch_id = kNoWatchId;
  int64_t revision = 0;
  bool created = false;
  bool canceled = false;
  int64_t compact_revision = 0;
  std::string_view reason;
};
// An encoded etcdserverpb.WatchResponse. The header's revision is the frame's.
std::string encode_control(ResponseHeader header, const ControlFrame& frame);

// A mvccpb.Event. Both pairs are encoded ones; `previous` is empty when there is none, or it is not
// wanted.
struct EventView {
  int64_t revision = 0;
  bool deleted = false;
  std::string_view pair;
  std::string_view previous;
};

// The field of a WatchResponse for an event is: the first prefix, `pair`, the second, `previous`.
void append_pair_prefix(std::string& out, const EventView& event);
void append_previous_prefix(std::string& out, const EventView& event);

// Events of one range in one shape, and responses made of them for one watcher after the other.
class EventFrames {
 public:
  // Starts anew.
  void clear();
  void reserve(size_t bytes) { bytes_.reserve(kRoom + bytes); }
  // In the order of revisions.
  void append(const EventView& event);

  bool empty() const { return marks_.empty(); }
  size_t bytes() const { return bytes_.size() - kRoom; }
  size_t count() const { return marks_.size(); }
  size_t count_from(int64_t revision) const { return marks_.size() - index_from(revision); }
  int64_t first_revision() const { return marks_.front().revision; }
  int64_t last_revision() const { return marks_.back().revision; }

  // After the last append().
  void set_header(const ResponseHeader& header);

  // The response with the events from a revision on, which must not be above the last. Valid until
  // the next call.
  std::string_view response(int64_t watch_id, int64_t from);

  // The same, in pieces of less than `limit` bytes, or of one event; all but the last are marked.
  void fragments(int64_t watch_id, int64_t from, size_t limit,
                 const std::function<void(std::string_view)>& send) const;

 private:
  // Room for the header, the watch id and the mark of a fragment in front of the events.
  static constexpr size_t kRoom = 64;
  static constexpr size_t kKeptBytes = 4 * 1024 * 1024;

  struct Mark {
    size_t end;  // of the event, in bytes_
    int64_t revision;
  };
  size_t index_from(int64_t revision) const;
  size_t begin_of(size_t index) const { return index == 0 ? kRoom : marks_[index - 1].end; }

  std::string bytes_ = std::string(kRoom, '\0');
  std::vector<Mark> marks_;
  std::string header_;
  std::string partial_;
};

}  // namespace gatehouse::etcd
