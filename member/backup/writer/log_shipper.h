// LogShipper: copies applied requests from a LogBuffer to the target.
//
// Every member runs one, and they coordinate only through a generation's head, which names the last
// request in the backup and the member that wrote it. That member, the writer, ships a request
// after the log interval. The others ship it if it is still missing 0.5 to 0.9 s later, and so
// become the writer. Raft leadership plays no part. Simultaneous writers produce overlapping
// segments, which is harmless. The head alternates between two objects, to limit writes per key.
// A bucket may keep every version of an object, so there it rotates through more; see format.md.
//
// A member writes only to a generation whose head it finds in its own log, and otherwise starts a
// new one. This keeps histories apart even if they have the same cluster id, terms and indexes.
//
// One thread; calls block on the target.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <string>

#include "common/log/log.h"
#include "member/backup/metadata.h"
#include "member/backup/target.h"
#include "member/backup/writer/log_buffer.h"
#include "member/backup/writer/source.h"

namespace gatehouse::backup {

struct ShipperState {
  std::string generation;  // empty: none yet
  bool writer = false;
  Point shipped;             // the last request that is known to be in the generation
  uint64_t complete_ms = 0;  // everything applied before this time is in the generation
};

class LogShipper {
 public:
  static constexpr uint64_t kStepMs = 50;

  LogShipper(Source& source, LogBuffer& buffer, Target& target, log::Logger logger,
             const Options& options = {})
      : source_(source),
        buffer_(buffer),
        target_(target),
        logger_(std::move(logger)),
        interval_ms_(static_cast<uint64_t>(options.log_interval.count())),
        rotates_heads_(options.target.location.starts_with("s3://")) {}

  // Does the work that is due. Call it every kStepMs; after an error it retries. NotFound means
  // that the generation has disappeared.
  Status step();
  // Whether the next step should follow without a pause.
  bool has_backlog() const { return backlog_; }
  // Ships everything now, before the member stops.
  Status flush();

  const ShipperState& state() const { return state_; }

 private:
  struct Search {
    std::string generation;  // empty: none can be continued
    Header head;
    bool undecided = false;              // an active generation may yet advance into the buffer
    std::optional<uint64_t> fork_index;  // the lowest head of this history with other entries
  };

  Status join_or_start();
  Status merge();
  Result<Search> search(std::span<const std::string> generations);
  Result<LogBuffer::Match> match(const Point& point);
  void join(const std::string& generation, const Header& head);
  void leave(const std::string& reason);

  Status synchronize(bool flushing);
  bool may_continue(const Label& label) const;
  Status update_label();
  Status read_head();
  // The head object that may be written now, or "".
  std::string writable_head() const;
  Status write_head(const std::string& path);
  void accept_head(const Header& head);
  Status write_segment();
  Header make_header(const Point& last) const;
  std::optional<uint64_t> oldest_pending_ms() const;
  // For requests that are not shipped yet: raises a lower bound on their commit time to the head's.
  uint64_t tighten(uint64_t earliest_ms) const;
  uint64_t unshipped_since_ms() const;
  uint64_t write_delay_ms() const;
  bool is_write_due() const;

  Source& source_;
  LogBuffer& buffer_;
  Target& target_;
  const log::Logger logger_;
  const uint64_t interval_ms_;
  const bool rotates_heads_;

  ShipperState state_;
  MemberState member_;   // at the start of this step
  uint64_t now_ms_ = 0;  // likewise
  Header head_;          // as last read or written
  Header first_head_;    // the two objects that head_ derives from
  Header second_head_;
  uint64_t first_head_due_ms_ = 0;  // on the monotonic clock
  std::map<std::string, uint64_t> second_head_due_ms_;  // by path
  // Until then, only second heads advance. 0 unless this process wrote first_head_ with a slot.
  uint64_t slot_end_ms_ = 0;
  Label label_;
  bool forked_ = false;  // the label must say so
  uint64_t label_due_ms_ = 0;
  bool backlog_ = false;
  uint64_t polled_ms_ = 0;
  std::optional<uint64_t> searching_since_ms_;
  uint64_t merged_ms_ = 0;
  uint64_t merge_interval_ms_ = 0;
};

}  // namespace gatehouse::backup
