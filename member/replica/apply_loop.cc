#include "member/replica/apply_loop.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "member/apply/decode.h"
#include "member/apply/preload.h"
#include "member/apply/reach.h"
#include "member/apply/results.h"
#include "member/apply/supported.h"
#include "member/backend/cache_only.h"
#include "member/membership/v2.h"
#include "member/raft/conf_change.h"
#include "member/schema/meta.h"

namespace gatehouse::replica {
namespace {

// Values may be over a megabyte each, so even this many keys can take a heartbeat interval.
constexpr int64_t kMaxKeysOnLoop = 256;
// A batch that reads or deletes keys for longer continues in the next turn.
constexpr uint64_t kApplySliceUs = 20'000;

// Only puts and transactions depend on stored values. They read them before their first change, so
// a miss has no effect.
std::optional<apply::Outcome> apply_if_cached(apply::Applier& applier,
                                              const apply::Request& request) {
  backend::CacheOnly scope(request.kind == apply::Kind::kPut || request.kind == apply::Kind::kTxn);
  apply::Outcome outcome = applier.apply(request);
  if (!scope.missed()) return outcome;
  CHECK(!outcome.status.ok());
  return std::nullopt;
}

}  // namespace

ApplyLoop::ApplyLoop(env::Executor& executor, env::BackgroundPool& background,
                     const Options& options, const apply::Parts& parts, size_t lanes,
                     RequestIds& ids, Progress& progress, watch::WatchFeed& feed,
                     raft::LogPosition applied, ApplyHandler& handler, log::Logger logger)
    : executor_(executor),
      background_(background),
      parts_(parts),
      applier_(apply::make_applier(parts)),
      ids_(ids),
      progress_(progress),
      feed_(feed),
      handler_(handler),
      logger_(std::move(logger)),
      stall_ms_(options.stall_ms),
      last_inherited_index_(options.last_inherited_index),
      times_(executor, options.warn_apply, options.metrics, logger_),
      index_(applied.index),
      term_(applied.term),
      answers_(lanes),
      next_slice_(executor, [this] { run(); }) {
  progress_.applied = applied.index;
  // From the backend's thread, which outlives this.
  end_rest_ = lifetime_.guard_on(executor, [this] {
    set_resting(false);
    run();
  });
}

void ApplyLoop::on_committed(std::shared_ptr<const raft::Snapshot> snapshot,
                             std::vector<raft::Entry> entries) {
  batches_.push_back({std::move(snapshot), std::move(entries)});
  run();
}

void ApplyLoop::run() {
  if (running_) return;
  running_ = true;
  slice_end_us_ = 0;
  while (!waiting_ && !resting_ && !next_slice_.armed() && !batches_.empty()) {
    Batch& batch = batches_.front();
    if (batch.snapshot) {
      // What is applied before it must not be mixed with it.
      finish_batch();
      const auto snapshot = std::exchange(batch.snapshot, nullptr);
      waiting_ = away_ = true;
      handler_.restore(snapshot, [this, snapshot] { restored(*snapshot); });
      continue;
    }
    times_.begin();
    while (!waiting_ && !next_slice_.armed() && batch.next < batch.entries.size()) {
      if (apply(batch.entries[batch.next])) handler_.on_entry_applied(batch.entries[batch.next++]);
    }
    if (waiting_) break;
    if (batch.next == batch.entries.size()) batches_.pop_front();
    finish_batch();
  }
  running_ = false;
}

void ApplyLoop::restored(const raft::Snapshot& snapshot) {
  index_ = snapshot.index;
  term_ = snapshot.term;
  written_term_ = 0;
  conf_state_ = snapshot.conf_state;
  waiting_ = away_ = false;
  // Watchers read from the new store what they have not had.
  feed_.publish({}, parts_.store.read().revision());
  parts_.store.run_writer_tasks();  // what it asked for meanwhile
  finish_batch();
  run();
}

bool ApplyLoop::apply(const raft::Entry& entry) {
  CHECK_MSG(entry.index == index_ + 1, "a gap in what is to be applied");
  if (entry.type != raft::EntryType::kNormal) {
    apply_conf_change(entry);
    return true;
  }
  if (entry.data.size() == 0) {
    handler_.on_term_began(entry.term);
  } else if (auto request = apply::parse_request(entry.data.view())) {
    request->index = entry.index;
    request->awaited = ids_.lane_of(request->id).has_value();
    if (entry.index <= last_inherited_index_) {
      request->dialect = apply::Dialect::kInherited;
    } else if (request->kind != apply::Kind::kPut) {  // which all dialects decode alike
      request->dialect = apply::dialect_of_cluster(parts_.cluster.members()->version);
    }
    const Status supported = apply::check_supported(*request);
    if (!supported.ok()) return give_up(entry, supported);
    const int64_t keys = apply::reach(parts_.store.read(), parts_.lessor, *request);
    std::optional<apply::Outcome> outcome;
    if (request->kind == apply::Kind::kCompaction) {
      outcome = apply_compaction(*request);
    } else if (keys <= kMaxKeysOnLoop) {
      outcome = apply_if_cached(*applier_, *request);
    }
    if (!outcome) {
      apply_in_background(entry, *request,
                          keys <= kMaxKeysOnLoop ? next_requests() : std::vector<apply::Request>());
      return false;
    }
    if (backend::is_damage(outcome->status)) return halt(*request, outcome->status);
    settle(*request, *std::move(outcome));
    if (keys > 0) end_slice_if_due();
  } else if (!apply_v2(entry)) {
    return give_up(entry, apply::unknown_request());
  }
  reached(entry);
  return true;
}

apply::Outcome ApplyLoop::apply_compaction(const apply::Request& request) {
  finish_batch();  // watchers that are behind need a view with all earlier writes
  times_.begin();
  const std::shared_ptr<const mvcc::View> before = parts_.store.view();
  apply::Outcome outcome = applier_->apply(request);
  const int64_t compacted = parts_.store.read().compacted();
  if (compacted > before->compacted()) feed_.announce({compacted, before});
  return outcome;
}

void ApplyLoop::end_slice_if_due() {
  const uint64_t now = executor_.now_us();
  if (slice_end_us_ == 0) slice_end_us_ = now + kApplySliceUs;
  if (now >= slice_end_us_) next_slice_.arm(0);
}

bool ApplyLoop::give_up(const raft::Entry& entry, const Status& why) {
  finish_batch();  // what was applied before it
  waiting_ = true;
  handler_.on_unsupported(why.with_context("the log's entry " + std::to_string(entry.index)));
  return false;
}

bool ApplyLoop::halt(const apply::Request& request, const Status& damage) {
  LOG_ERROR(logger_, "stopped applying the log", {"index", request.index},
            {"error", damage.message()});
  progress_.damage.stuck = true;
  waiting_ = true;
  // Other members apply it, so for the client its outcome is unknown.
  settle(request, unavailable(damage.message()));
  finish_batch();
  return false;
}

void ApplyLoop::reached(const raft::Entry& entry) {
  index_ = entry.index;
  term_ = entry.term;
  dirty_ = true;
}

std::vector<apply::Request> ApplyLoop::next_requests() const {
  constexpr size_t kMaxRequests = 64;
  std::vector<apply::Request> requests;
  for (const Batch& batch : batches_) {
    for (const raft::Entry& entry : std::span(batch.entries).subspan(batch.next)) {
      if (entry.type != raft::EntryType::kNormal) continue;
      if (const auto request = apply::parse_request(entry.data.view()))
        requests.push_back(*request);
      if (requests.size() == kMaxRequests) return requests;
    }
  }
  return requests;
}

void ApplyLoop::apply_in_background(const raft::Entry& entry, const apply::Request& request,
                                    std::vector<apply::Request> preloaded) {
  finish_batch();  // what was applied before it need not wait
  times_.begin();
  const raft::LogPosition before{index_, term_};
  reached(entry);
  waiting_ = away_ = true;
  struct Work {
    apply::Outcome outcome;
    std::vector<mvcc::Change> changes;
  };
  const auto work = std::make_shared<Work>();
  // The entry stays where it is meanwhile, and the request's bytes with it.
  background_.run(
      executor_,
      [this, request, work, preloaded = std::move(preloaded)] {
        apply::preload(*parts_.store.view(), preloaded);
        work->outcome = applier_->apply(request);
        if (!backend::is_damage(work->outcome.status)) work->changes = publish();
      },
      lifetime_.guard([this, request, work, before] {
        if (stopped_) return;
        waiting_ = away_ = false;
        if (backend::is_damage(work->outcome.status)) {
          index_ = before.index;
          term_ = before.term;
          halt(request, work->outcome.status);
          return;
        }
        settle(request, std::move(work->outcome));
        Batch& batch = batches_.front();
        handler_.on_entry_applied(batch.entries[batch.next++]);
        tell(std::move(work->changes));
        parts_.store.run_writer_tasks();  // what it asked for meanwhile
        run();
      }));
}

void ApplyLoop::settle(const apply::Request& request, apply::Outcome outcome) {
  times_.done(request, outcome);
  if (outcome.status.code() == StatusCode::kResourceExhausted) handler_.on_no_space();
  if (const std::optional<size_t> lane = ids_.lane_of(request.id)) {
    answers_[*lane].push_back({request.id, std::move(outcome)});
  }
}

// etcd 3.5 and before told names, URLs and the version this way.
bool ApplyLoop::apply_v2(const raft::Entry& entry) {
  std::optional<membership::V2Put> put = membership::parse_v2_request(entry.data.view());
  if (!put) return false;
  backend::Writer& writer = parts_.backend.writer();
  switch (put->kind) {
    case membership::V2Put::Kind::kPublish:
      parts_.cluster.set_attributes(writer, put->member.id, std::move(put->member.name),
                                    std::move(put->member.client_urls));
      return true;
    case membership::V2Put::Kind::kVersion:
      static_cast<void>(parts_.cluster.set_version(writer, put->version));
      return true;
    case membership::V2Put::Kind::kOther:
      return true;
  }
  return false;
}

void ApplyLoop::apply_conf_change(const raft::Entry& entry) {
  // Every member refuses the same change in the same words; the core is told of one that changes
  // nothing, as etcd does.
  raftpb::ConfChange change;
  Status refused = invalid_argument("the entry is not a valid membership change");
  if (entry.type == raft::EntryType::kConfChange &&
      change.ParseFromArray(entry.data.view().data(), static_cast<int>(entry.data.size()))) {
    refused = parts_.cluster.validate(change);
  }
  if (!refused.ok()) change.set_node_id(raft::kNoNode);
  Result<raftpb::ConfState> state = handler_.change_configuration(raft::as_v2(change));
  if (refused.ok() && !state.ok()) refused = state.status();
  if (state.ok()) conf_state_ = *std::move(state);
  bool removed_self = false;
  if (refused.ok()) {
    backend::Writer& writer = parts_.backend.writer();
    const Result<membership::ParsedChange> done = parts_.cluster.apply(writer, change);
    CHECK_MSG(done.ok(), done.status().message());
    removed_self = done->kind == membership::ParsedChange::Kind::kRemove &&
                   done->member.id == parts_.cluster.local_id();
  }
  reached(entry);
  handler_.on_conf_change(change.id(), refused);
  if (removed_self) handler_.on_removed();
}

std::vector<mvcc::Change> ApplyLoop::publish() {
  if (dirty_) {
    dirty_ = false;
    backend::Writer& writer = parts_.backend.writer();
    char number[8];
    codec::store_big_endian(number, index_);
    writer.put(backend::Bucket::kMeta, schema::kConsistentIndex, {number, sizeof(number)});
    if (std::exchange(written_term_, term_) != term_) {
      codec::store_big_endian(number, term_);
      writer.put(backend::Bucket::kMeta, schema::kTerm, {number, sizeof(number)});
    }
  }
  return parts_.store.publish();
}

void ApplyLoop::tell(std::vector<mvcc::Change> changes) {
  progress_.applied.store(index_, std::memory_order_release);
  if (!changes.empty()) {
    const bool needs_view = std::ranges::any_of(changes, &mvcc::Change::whole_revision);
    feed_.publish(std::move(changes), parts_.store.read().revision(),
                  needs_view ? parts_.store.view() : nullptr);
  }
  for (size_t lane = 0; lane < answers_.size(); ++lane) {
    for (const Answer& answer : answers_[lane]) {
      if (answer.outcome.pending != nullptr) answer.outcome.pending->view = parts_.store.view();
    }
    if (!answers_[lane].empty()) handler_.answer(lane, std::exchange(answers_[lane], {}));
  }
  handler_.on_applied(index_);
  handler_.on_batch(index_, term_);
  set_resting(parts_.backend.rest_until(end_rest_));
}

void ApplyLoop::set_resting(bool resting) {
  if (std::exchange(resting_, resting) == resting) return;
  progress_.database_stalls_at_ms = resting ? executor_.now_ms() + stall_ms_ : Progress::kNever;
}

void ApplyLoop::complete_later(uint64_t id, apply::Outcome outcome) {
  const std::optional<size_t> lane = ids_.lane_of(id);
  if (!lane) return;
  std::vector<Answer> answers;
  answers.push_back({id, std::move(outcome)});
  handler_.answer(*lane, std::move(answers));
}

void ApplyLoop::run_writer_tasks() {
  if (away_) return;
  parts_.store.run_writer_tasks();
  if (!running_ && !waiting_) finish_batch();
}

}  // namespace gatehouse::replica
