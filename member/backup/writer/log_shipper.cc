#include "member/backup/writer/log_shipper.h"

#include <algorithm>

#include "member/backup/clock.h"
#include "member/backup/reader/catalog.h"

namespace gatehouse::backup {
namespace {

using Match = LogBuffer::Match;

constexpr uint64_t kStandbyDelayMs = 500;
constexpr uint64_t kLabelCheckMs = 600'000;
// Members that would otherwise act at the same moment wait this long per rank.
constexpr uint64_t kStaggerMs = 200;
constexpr size_t kMaxStandbyRank = 2;
constexpr uint64_t kHeadPollMs = 1'000;
// An idle cluster rewrites its head to show that the generation is active.
constexpr uint64_t kIdleRefreshMs = 10'000;
constexpr uint64_t kActiveMs = 3 * kIdleRefreshMs;
// With the log interval, long enough for any other member to advance the head.
constexpr uint64_t kUndecidedWaitMs = 1'500;
constexpr uint64_t kFirstMergeMs = 500;
constexpr uint64_t kMaxMergeIntervalMs = 600'000;
constexpr size_t kMergeCandidates = 3;

}  // namespace

Status LogShipper::step() {
  now_ms_ = source_.now_ms();
  member_ = source_.member();
  backlog_ = false;
  // After a Raft snapshot, no request identifies the member's state until the next one is applied.
  if (!buffer_.at(member_.applied_index)) {
    return member_.current && !buffer_.at(source_.member().applied_index) ? source_.commit_marker()
                                                                          : Status();
  }
  if (state_.generation.empty()) return member_.current ? join_or_start() : Status();
  GATEHOUSE_RETURN_IF_ERROR(update_label());
  if (state_.generation.empty()) return {};
  const bool due = is_write_due();
  if (!due && distance_ms(now_ms_, polled_ms_) < std::max(kHeadPollMs, interval_ms_) &&
      buffer_.bytes() < 4 * kChunkBytes) {
    return {};
  }
  if (due && member_.current && distance_ms(now_ms_, merged_ms_) >= merge_interval_ms_) {
    GATEHOUSE_RETURN_IF_ERROR(merge());
  }
  return synchronize(/*flushing=*/false);
}

Status LogShipper::flush() {
  now_ms_ = source_.now_ms();
  member_ = source_.member();
  while (!state_.generation.empty() && oldest_pending_ms()) {
    GATEHOUSE_RETURN_IF_ERROR(synchronize(/*flushing=*/true));
  }
  // The head lags if none could be rewritten yet. After its restart, this member would lack the
  // head's entry, and have to start a new generation.
  if (!state_.writer || head_.last.index >= state_.shipped.index) return {};
  GATEHOUSE_RETURN_IF_ERROR(read_head());
  return state_.writer ? write_head(head_path(state_.generation)) : Status();
}

Status LogShipper::join_or_start() {
  if (distance_ms(now_ms_, polled_ms_) < kStaggerMs) return {};
  const Result<std::vector<std::string>> generations = list_generations(target_);
  GATEHOUSE_RETURN_IF_ERROR(generations.status());
  const Result<Search> found = search(*generations);
  GATEHOUSE_RETURN_IF_ERROR(found.status());
  polled_ms_ = now_ms_;
  if (!found->generation.empty()) {
    join(found->generation, found->head);
    // An old copy of the volumes continues a generation that the original has left behind.
    forked_ = found->fork_index.has_value();
    return forked_ ? update_label() : Status();
  }
  if (!searching_since_ms_) searching_since_ms_ = now_ms_;
  const uint64_t wait_ms =
      2 * kStaggerMs * member_.rank +
      (found->undecided && !member_.alone ? interval_ms_ + kUndecidedWaitMs : 0);
  const std::optional<Record> last = buffer_.at(member_.applied_index);
  if (distance_ms(now_ms_, *searching_since_ms_) < wait_ms || !last) return {};

  const std::string generation = generation_name(now_ms_, source_.random());
  Header head = make_header(last->point());
  head.complete_ms = member_.confirmed_ms;
  head.configured_id = source_.configured_id();
  GATEHOUSE_RETURN_IF_ERROR(
      target_.put(head_path(generation), encode_object(Kind::kHead, head, member_.description)));
  join(generation, head);
  first_head_due_ms_ = source_.steady_ms() + kRewriteIntervalMs;
  // A fork starts before the other generation ends, so that neither supersedes the other.
  label_.start_index = std::min(head.last.index, found->fork_index.value_or(UINT64_MAX) - 1);
  label_.start_ms = now_ms_;
  label_.forked = found->fork_index.has_value();
  return update_label();
}

// Members that start at the same moment can each create a generation. They converge on the one
// whose name sorts first. This runs just before a write, when the buffer reaches back furthest.
Status LogShipper::merge() {
  merged_ms_ = now_ms_;
  merge_interval_ms_ = std::min(2 * merge_interval_ms_, kMaxMergeIntervalMs);
  Result<std::vector<std::string>> earlier = list_generations(target_);
  GATEHOUSE_RETURN_IF_ERROR(earlier.status());
  std::erase_if(*earlier, [this](const std::string& name) { return name >= state_.generation; });
  const Result<Search> found =
      search(std::span(*earlier).last(std::min(earlier->size(), kMergeCandidates)));
  GATEHOUSE_RETURN_IF_ERROR(found.status());
  if (found->generation.empty()) return {};
  // Never trade a generation that can be restored for one that cannot.
  const auto snapshots = list_snapshots(target_, found->generation);
  if (snapshots.ok() && !snapshots->empty()) join(found->generation, found->head);
  return is_unreadable(snapshots.status()) ? Status() : snapshots.status();
}

Result<LogShipper::Search> LogShipper::search(std::span<const std::string> generations) {
  Search found;
  for (const std::string& generation : generations) {
    const Result<Object> object = read_object(target_, Kind::kHead, head_path(generation));
    const Status status = object.status();
    if (is_damage(status) || is_unreadable(status)) continue;
    GATEHOUSE_RETURN_IF_ERROR(status);
    if (object->header.cluster_id != member_.cluster_id) continue;
    const Result<Label> label = read_label(target_, generation);
    if (is_unreadable(label.status())) continue;
    GATEHOUSE_RETURN_IF_ERROR(label.status());
    if (!may_continue(*label)) continue;
    const Result<Header> latest = read_latest_head(target_, generation, object->header);
    if (is_unreadable(latest.status())) continue;
    GATEHOUSE_RETURN_IF_ERROR(latest.status());
    const Header& head = *latest;
    const Result<Match> result = match(head.last);
    GATEHOUSE_RETURN_IF_ERROR(result.status());
    if (*result == Match::kDifferent && label->history.known() &&
        label->history.id == member_.history.id) {
      found.fork_index = std::min(head.last.index, found.fork_index.value_or(UINT64_MAX));
    }
    if (*result == Match::kSame && head.last.index > found.head.last.index) {
      found.generation = generation;
      found.head = head;
    }
    found.undecided |= *result == Match::kTooOld &&
                       distance_ms(now_ms_, head.written_ms) < kActiveMs + interval_ms_;
  }
  return found;
}

// Never returns kTooNew: a point that is ahead of the whole cluster is from another history.
Result<Match> LogShipper::match(const Point& point) {
  Match result = buffer_.match(point);
  if (result != Match::kTooNew) return result;
  GATEHOUSE_RETURN_IF_ERROR(source_.catch_up());
  const uint64_t applied = source_.member().applied_index;
  result = buffer_.match(point);
  if (result != Match::kTooNew) return result;
  return point.index <= applied ? Match::kTooOld : Match::kDifferent;
}

void LogShipper::join(const std::string& generation, const Header& head) {
  LOG_INFO(logger_, "using backup generation", {"generation", generation},
           {"revision", head.last.revision});
  state_ = {};
  state_.generation = generation;
  accept_head(head);
  first_head_ = second_head_ = head;
  slot_end_ms_ = 0;
  label_ = {};
  forked_ = false;
  label_due_ms_ = 0;
  searching_since_ms_.reset();
  polled_ms_ = 0;
  merged_ms_ = now_ms_;
  merge_interval_ms_ = kFirstMergeMs;
}

void LogShipper::leave(const std::string& reason) {
  LOG_WARN(logger_, "cannot continue backup generation", {"generation", state_.generation},
           {"reason", reason});
  state_ = {};
}

Status LogShipper::synchronize(bool flushing) {
  GATEHOUSE_RETURN_IF_ERROR(read_head());
  if (state_.generation.empty()) return {};
  if (flushing || is_write_due()) {
    GATEHOUSE_RETURN_IF_ERROR(write_segment());
    if (const std::string path = writable_head(); !path.empty()) {
      GATEHOUSE_RETURN_IF_ERROR(write_head(path));
    }
    backlog_ = oldest_pending_ms().has_value();
  }
  polled_ms_ = now_ms_;
  if (member_.current && buffer_.at(state_.shipped.index)) {
    state_.complete_ms = oldest_pending_ms().value_or(now_ms_);
  }
  return {};
}

// A forced restart continues the log but not the history. An upgrade after a rollback gives the
// same cluster a new ID.
bool LogShipper::may_continue(const Label& label) const {
  const etcd::History& own = member_.history;
  if (own.find_ancestor(label.history.id) != nullptr)
    return own.origin == etcd::History::Origin::kAdopted;
  return !etcd::histories_differ(own.id, label.history.id);
}

Status LogShipper::update_label() {
  const uint64_t steady_ms = source_.steady_ms();
  if (!member_.history.known() || steady_ms < label_due_ms_) return {};
  label_due_ms_ = steady_ms + kRewriteIntervalMs;
  const Result<Label> stored = read_label(target_, state_.generation);
  GATEHOUSE_RETURN_IF_ERROR(stored.status());
  if (!may_continue(*stored)) {
    leave("it belongs to history " + etcd::history_id_text(stored->history.id));
    return {};
  }
  if (stored->history.known()) label_ = *stored;
  if (stored->history.id != member_.history.id || (forked_ && !stored->forked)) {
    if (!state_.writer && !forked_) return {};
    label_.forked |= forked_;
    label_.history = member_.history;
    GATEHOUSE_RETURN_IF_ERROR(target_.put(label_path(state_.generation), encode_label(label_)));
  }
  label_due_ms_ = steady_ms + kLabelCheckMs;
  return {};
}

std::string LogShipper::writable_head() const {
  const uint64_t steady_ms = source_.steady_ms();
  const bool keeps_slot = steady_ms < slot_end_ms_ && state_.shipped.index > head_.last.index;
  if (steady_ms >= first_head_due_ms_ && !keeps_slot) return head_path(state_.generation);
  if (first_head_.writer != member_.member_id) return "";
  for (const std::string& path : second_head_paths(state_.generation, first_head_.slot)) {
    const auto due = second_head_due_ms_.find(path);
    if (due == second_head_due_ms_.end() || steady_ms >= due->second) return path;
  }
  return "";
}

Status LogShipper::write_head(const std::string& path) {
  const bool first = path == head_path(state_.generation);
  Header head = make_header(state_.shipped);
  head.complete_ms = unshipped_since_ms();
  head.configured_id = source_.configured_id();
  if (!first) {
    head.after = first_head_.last;
    head.slot = first_head_.slot;
  } else if (rotates_heads_) {
    head.slot = first_head_.slot % kHeadSlots + 1;
  }
  const uint64_t steady_ms = source_.steady_ms();
  std::erase_if(second_head_due_ms_, [&](const auto& due) { return due.second <= steady_ms; });
  (first ? first_head_due_ms_ : second_head_due_ms_[path]) = steady_ms + kRewriteIntervalMs;
  GATEHOUSE_RETURN_IF_ERROR(
      target_.put(path, encode_object(Kind::kHead, head, member_.description)));
  (first ? first_head_ : second_head_) = head;
  if (first && rotates_heads_) slot_end_ms_ = steady_ms + kIdleRefreshMs;
  accept_head(head);
  return {};
}

Status LogShipper::read_head() {
  const Result<Object> object = read_object(target_, Kind::kHead, head_path(state_.generation));
  if (object.status().code() == StatusCode::kNotFound) {
    leave(object.status().message());
    return object.status();
  }
  if (!object.ok() && !is_damage(object.status())) return object.status();
  // A head that is damaged, or that a slower writer has set back, is written again.
  const Header previous = std::exchange(first_head_, object.ok() ? object->header : Header());
  if (first_head_ != previous) slot_end_ms_ = 0;
  // A member that takes over starts with the first head, so the writer need not read the second.
  // A slot that this process did not start may be in use by a copy with the same member ID.
  const bool undisturbed =
      state_.writer && first_head_ == previous && (first_head_.slot == 0 || slot_end_ms_ != 0);
  if (!undisturbed && first_head_.last.index < member_.applied_index) {
    const Result<Header> second = read_latest_head(target_, state_.generation, first_head_);
    GATEHOUSE_RETURN_IF_ERROR(second.status());
    second_head_ = *second;
  }
  const Header head = effective_head(first_head_, second_head_);
  const bool behind = head.last.index < state_.shipped.index;
  // This holds even if the member cannot catch up with the head.
  if (!behind && head.writer != member_.member_id) state_.writer = false;
  const bool forked = object.ok() && buffer_.match(head.last) == Match::kDifferent;
  const Result<Match> result = match(behind && !forked ? state_.shipped : head.last);
  GATEHOUSE_RETURN_IF_ERROR(result.status());
  if (*result == Match::kTooOld) {
    leave("this member no longer has the entries that follow it");
  } else if (*result == Match::kDifferent) {
    leave("a member with a different history has written to it");
  } else if (behind) {
    head_ = head;
  } else {
    accept_head(head);
  }
  return {};
}

void LogShipper::accept_head(const Header& head) {
  head_ = head;
  state_.writer = head.writer == member_.member_id;
  state_.shipped = head.last;
  buffer_.release_before(head.last.index);
}

Status LogShipper::write_segment() {
  std::vector<Record> records =
      buffer_.read(state_.shipped.index, member_.applied_index, kChunkBytes);
  if (records.empty()) return {};
  for (Record& record : records) {
    if (record.earliest_ms != 0) record.earliest_ms = tighten(record.earliest_ms);
  }
  Header header = make_header(records.back().point());
  header.after = state_.shipped;
  header.decodes_like_etcd = 1;
  header.changes_hash = source_.changes_hash(header.after.revision, header.last.revision);
  const SegmentName name{header.after.index, header.last};
  std::string bytes = encode_object(Kind::kSegment, header, encode_records(header.after, records),
                                    encode_delays(records));
  GATEHOUSE_RETURN_IF_ERROR(target_.put(name.path(state_.generation), std::move(bytes)));
  state_.shipped = header.last;
  // Under heavy load, several segments are written per head.
  if (buffer_.bytes() >= kChunkBytes) buffer_.release_before(header.last.index);
  return {};
}

Header LogShipper::make_header(const Point& last) const {
  return {member_.cluster_id, member_.member_id, now_ms_, last};
}

std::optional<uint64_t> LogShipper::oldest_pending_ms() const {
  const std::vector<Record> next = buffer_.read(state_.shipped.index, member_.applied_index, 1);
  if (next.empty()) return std::nullopt;
  return next.front().time_ms;
}

uint64_t LogShipper::tighten(uint64_t earliest_ms) const {
  const bool clock_set_back = head_.complete_ms > now_ms_;
  return clock_set_back ? earliest_ms : std::max(earliest_ms, head_.complete_ms);
}

uint64_t LogShipper::unshipped_since_ms() const {
  const std::vector<Record> next = buffer_.read(state_.shipped.index, member_.applied_index, 1);
  if (!next.empty())
    return next[0].earliest_ms != 0 ? tighten(next[0].earliest_ms) : next[0].time_ms;
  // A Raft snapshot skips entries without adding them to the buffer.
  const bool complete = buffer_.at(std::max(member_.applied_index, state_.shipped.index)) &&
                        buffer_.at(state_.shipped.index);
  return tighten(complete ? member_.confirmed_ms : kDistantPastMs);
}

// A damaged member goes last, so that one that can take snapshots becomes the writer.
uint64_t LogShipper::write_delay_ms() const {
  const bool yields = member_.damaged && !member_.alone;
  if (state_.writer && !yields) return interval_ms_;
  const size_t rank = yields ? kMaxStandbyRank + 1 : std::min(member_.rank, kMaxStandbyRank);
  return interval_ms_ + kStandbyDelayMs + kStaggerMs * rank;
}

bool LogShipper::is_write_due() const {
  if (head_.last.index < state_.shipped.index && !writable_head().empty()) return true;
  const uint64_t delay_ms = write_delay_ms();
  if (const std::optional<uint64_t> oldest_ms = oldest_pending_ms()) {
    return distance_ms(now_ms_, *oldest_ms) >= delay_ms ||
           (state_.writer && buffer_.bytes() >= (member_.damaged ? 8 : 1) * kChunkBytes);
  }
  return member_.current && !writable_head().empty() &&
         distance_ms(now_ms_, head_.written_ms) >= kIdleRefreshMs + delay_ms;
}

}  // namespace gatehouse::backup
