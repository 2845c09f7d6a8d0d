// WatchReader: decodes one WatchResponse as its parts arrive (common/rpc/parts.h). It holds at most
// one event, so a revision of any size takes little memory.
//
// Pure; one thread at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "etcd/response_header.h"
#include "etcd/transcode/wire_walker.h"
#include "etcd/watch_frames.h"

namespace gatehouse::client {

// A WatchResponse without its events. Servers write the events last.
struct WatchSummary {
  etcd::ResponseHeader header;
  int64_t watch_id = 0;
  bool created = false;
  bool canceled = false;
  bool fragment = false;
  int64_t compact_revision = 0;
  std::string reason;
  size_t head_bytes = 0;  // of the fields before the first event
  size_t events = 0;      // that have begun
  // Of the first and the last event; 0 until one is known.
  int64_t first_revision = 0;
  int64_t last_revision = 0;

  // It answers a progress request.
  bool is_stream_progress() const { return watch_id == etcd::kNoWatchId && !canceled; }
};

class WatchReader final : private transcode::WireWalker::Visitor {
 public:
  // The views are valid during the call, which must not destroy the reader. Returns false if the
  // event is malformed.
  using OnEvent = std::function<bool(const etcd::EventView& event)>;

  // `size` is the length of the message. Without `on_event`, not even one event is held.
  explicit WatchReader(size_t size, OnEvent on_event = nullptr);

  // Parts may end anywhere. Returns false if the message is malformed; feed no more then.
  bool feed(std::string_view part) { return walker_.feed(part) && valid_; }
  // As far as it has been fed.
  const WatchSummary& summary() const { return summary_; }

 private:
  using Walker = transcode::WireWalker;
  enum class Level : uint8_t { kResponse, kEvent, kPair };

  void on_number(Walker::Field field, std::string_view encoded, uint64_t value) override;
  Walker::Content on_length(Walker::Field field, std::string_view encoded, size_t length) override;
  void on_bytes(std::string_view bytes, bool last) override;
  void on_message_end() override;
  bool deliver(std::string_view encoded);
  void note_revision(int64_t revision);

  const OnEvent on_event_;
  Walker walker_;
  Level level_ = Level::kResponse;
  int field_ = 0;  // of the response, whose bytes come next; 0: they are skipped
  bool valid_ = true;
  WatchSummary summary_;
};

}  // namespace gatehouse::client
